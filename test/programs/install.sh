#!/bin/sh
# Installs the test programs' dependencies into the directory $1, without modifying anything outside
# it. The interpreters and Python libraries come from conda-forge. The Ruby libraries, PHP and the
# command-line tools come from Debian 13. Requires micromamba and apt-get.
set -eu
cd "$(dirname "$0")"
mkdir -p "$1"
dir="$(cd "$1" && pwd)"
cp -r c node php python ruby shell "$dir"
cat install.sh node/package-lock.json | cmp -s - "$dir/installed" && exit

# conda-forge
micromamba create -y -p "$dir/tools" -c conda-forge \
	nodejs=24 \
	python=3.13 \
	celery=5.6.3 \
	django=6.0.3 \
	django-redis=6.0.0 \
	flask-session=0.8.0 \
	huey=2.6.0 \
	libhiredis=1.3.0 \
	limits=5.8.0 \
	msgpack-python=1 \
	redis-py=7.4.0 \
	rq=2.4.1 \
	ruby=4.0 >"$dir/conda.log" || { cat "$dir/conda.log"; exit 1; }
# Each of these libraries requires a different version of redis-py, so each is installed in its own
# environment.
for library in \
	redis-om=0.3.5 \
	redisvl=0.16.0; do
	micromamba create -y -p "$dir/${library%=*}" -c conda-forge python=3.13 "$library" >"$dir/conda.log" || { cat "$dir/conda.log"; exit 1; }
done

# npm
(cd "$dir/node" && PATH="$dir/tools/bin:$PATH" npm ci --ignore-scripts --no-audit --no-fund --loglevel error)

# Debian packages. Use a separate apt configuration, because the machine may run a different
# release.
apt="$dir/apt"
rm -rf "$apt"
mkdir -p "$apt/lists/partial" "$apt/packages"
touch "$apt/status"
# shellcheck disable=SC2016 # apt-get expands $(REPO_URI), not the shell.
mirror="$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' | head -1)"
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror trixie main" >"$apt/sources.list"
set -- -qq -o "Dir::State=$apt" -o "Dir::State::status=$apt/status" -o "Dir::Cache=$apt" -o "Dir::Etc::sourcelist=$apt/sources.list" -o Dir::Etc::sourceparts=/dev/null
apt-get "$@" update
(cd "$apt/packages" && apt-get "$@" -o APT::Sandbox::User=root download \
	php-predis=2.4.0* \
	python3-channels-redis=4.2.1* \
	python3-django-channels=4.* \
	ruby-activesupport=2:7.2.2* \
	ruby-concurrent=1.3.5* \
	ruby-connection-pool=2.4.1* \
	ruby-i18n=1.14.7* \
	ruby-rack=3.1.* \
	ruby-redis=5.3.0* \
	ruby-redis-client=0.22.2* \
	ruby-sidekiq=7.3.2* \
	ruby-tzinfo=2.0.6*)
for package in "$apt"/packages/*.deb; do dpkg -x "$package" "$dir/debian"; done

# Debian executables and all of their dependencies. They are run through Debian 13's dynamic loader,
# because the machine's C library may be older.
mkdir -p "$apt/archives/partial"
apt-get "$@" -o APT::Sandbox::User=root -o Dir::Cache::archives="$apt/archives" install -y --download-only --no-install-recommends \
	collectd-core=5.12.0* \
	libhiredis1.1.0=1.2.0* \
	php8.4-cli=8.4.* \
	php8.4-redis=6.2.0* \
	redis-tools=5:8.0.2* \
	valkey-tools=8.1.*
for package in "$apt"/archives/*.deb; do dpkg -x "$package" "$dir/debian"; done
usr="$dir/debian/usr"
libraries="$(echo "$usr"/lib/*-linux-gnu)"

# wrap NAME EXECUTABLE [ARGUMENTS] creates a wrapper script called NAME.
wrap() {
	cat >"$dir/tools/bin/$1" <<-END
		#!/bin/sh
		exec "$(echo "$libraries"/ld-linux*)" --library-path "$libraries" "$usr/$2" ${3-} "\$@"
	END
	chmod +x "$dir/tools/bin/$1"
}
wrap collectd sbin/collectd
wrap php bin/php8.4 "-n -d extension_dir='$usr/lib/php/20240924' -d extension=igbinary -d extension=redis -d include_path='$usr/share/php'"
wrap redis-cli bin/redis-cli
wrap valkey-cli bin/valkey-cli
echo "$usr/lib/python3/dist-packages" >"$dir/tools/lib/python3.13/site-packages/debian.pth"

cat install.sh node/package-lock.json >"$dir/installed"
