# Tests the modes that redis-cli and valkey-cli have in common. $cli is the command to run,
# including the server's address.
# shellcheck shell=sh
# shellcheck disable=SC2086,SC2154 # The sourcing script sets $cli, which must be split into words.

shows mset '^OK' $cli mset a 1 b 2 long 12345
printf 'SET p%d 1\r\n' 1 2 3 4 >commands
shows pipe 'errors: 0, replies: 4' $cli --pipe <commands
shows scan '^long$' $cli --scan --pattern 'l*'
shows bigkeys 'Biggest string found .*long.* has 5 bytes' $cli --bigkeys
shows memkeys '^7 strings with' $cli --memkeys
shows latency '^[0-9]+ [0-9]+ [0-9.]+ [0-9]+' $cli --latency -i 1
shows latency-dist 'milliseconds' timeout 2 stdbuf -oL $cli --latency-dist
shows stat '^7 ' timeout 2 stdbuf -oL $cli --stat
$cli -r -1 -i 0.1 echo watched >/dev/null &
shows monitor '"echo" "watched"' timeout 2 $cli monitor
kill $!
shows info '^redis_version:' $cli info server
shows slowlog '^' $cli slowlog get
shows memory '^[0-9]+$' $cli memory usage a
shows latency-doctor . $cli latency doctor
shows eval '^1$' $cli eval 'return 1' 0
shows object '^int$' $cli object encoding a
shows acl '^default$' $cli acl whoami
shows config '^maxmemory$' $cli config get maxmemory
shows clients '^id=' $cli client list
shows resp3 '^1$' $cli -3 get a
