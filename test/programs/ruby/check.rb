# Shared helpers for the Ruby programs. A failed check exits the program. The server's address is in
# REDIS_URL.

$stdout.sync = true
$last = 'start'

at_exit do
  puts "FAIL after \"#{$last}\": #{$!.class}: #{$!.message}" if $! && !$!.is_a?(SystemExit)
end

def equal(name, got, want)
  raise "#{name}: got #{got.inspect}, want #{want.inspect}" unless got == want
  $last = name
  puts "ok #{name}"
end
