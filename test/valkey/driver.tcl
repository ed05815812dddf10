# Runs one file from Valkey's test suite against any server. The file's Tcl commands are evaluated
# one at a time, so that an error outside a test does not prevent the remaining tests from running.
#
#   cd SOURCE && tclsh driver.tcl HOST PORT FILE [PATTERN]
#
# FILE is a name such as type/hash, and PATTERN selects tests by name.
#
# The driver prints one line per test, consisting of "ok", "fail" or "skip", a tab, and the test's
# name. A failure is followed by its message on indented lines. An error outside a test is reported
# as a "note".
#
# The ACL test files need a new server for each block. To request one, the driver prints "start"
# followed by tab-separated configuration lines, and then reads the new server's port from standard
# input.

lassign $argv server_host server_port unit only
set argv {}
set argc 0
set seconds 60 ;# timeout for each reply

# Load the suite's helpers by evaluating test_helper.tcl up to the start of its main program.
proc contents {path} {
    set file [open $path]
    set text [read $file]
    close $file
    return $text
}
set text [contents tests/test_helper.tcl]
eval [string range $text 0 [string first "\nif {\$::client} \{" $text]]

set ::host $server_host
set ::port $server_port
set ::external 1
set ::durable 1
set ::ignoreencoding 1
set ::ignoredigest 1
set ::curfile $unit
set ::denytags {needs:repl needs:save needs:reset large-memory slow}
if {$only ne ""} { set ::only_tests [list /$only] }
set ::own_servers [string match acl* $unit]
if {$::own_servers} { lappend ::denytags repl }
set ::testing 0
set ::test_server_fd {}

proc report {what name {detail ""}} {
    puts "$what\t[string map {\n " " \t " "} $name]"
    foreach line [split $detail \n] {
        if {$line ne ""} { puts "    [string range $line 0 400]" }
    }
    flush stdout
}

# The suite calls this procedure to report each test's result.
proc send_data_packet {fd status data {elapsed 0}} {
    switch $status {
        ok { report ok $data }
        ignore - skip { report skip $data }
        err {
            set lines [split $data \n]
            regsub { in [^ ]*$} [lindex $lines 0] {} name
            # A failed assertion is a single line. Any other error is followed by a stack trace.
            set text [lindex $lines 1]
            if {[llength $lines] > 2} {
                set text [lindex $lines 2]
                set at [lsearch -regexp $lines {^\s*"original_r }]
                if {$at > 0} { append text "   in: [string range [string trim [lindex $lines $at] {" }] 11 end]" }
            }
            report fail $name $text
            set ::failed 1
        }
    }
}

# Time out reads, so that a missing reply fails the test instead of hanging the run.
proc wait_readable {fd} {
    if {[chan pending input $fd] > 0 || ![fconfigure $fd -blocking]} return
    set ::arrived($fd) 0
    set old [fileevent $fd readable]
    fileevent $fd readable [list set ::arrived($fd) 1]
    set timer [after [expr {$::seconds * 1000}] [list set ::arrived($fd) 2]]
    vwait ::arrived($fd)
    after cancel $timer
    fileevent $fd readable $old
    if {$::arrived($fd) == 2} { error "no reply within $::seconds seconds" }
}
foreach name {valkey_safe_read valkey_safe_gets} {
    rename ::valkey::$name ::valkey::original_$name
    proc ::valkey::$name {fd args} "wait_readable \$fd; original_$name \$fd {*}\$args"
}

# Ignore CONFIG SET errors for settings that the server does not support. Report other errors that
# occur between tests as notes.
rename r original_r
proc r args {
    if {![catch {uplevel 1 [list original_r {*}$args]} result options]} { return $result }
    if {[string match -nocase "config set*" $args] && [regexp {nknown|nsupported} $result]} { return OK }
    if {$::testing} { return -options $options $result }
    report note "[string range $args 0 80]: $result"
}

# A failed test may leave an open transaction or unread replies, so reconnect before the next test.
rename test original_test
proc test args {
    set ::failed 0
    set ::testing 1
    uplevel 1 [list original_test {*}$args]
    set ::testing 0
    if {$::failed} { catch { reconnect } }
}

# Many hash field tests also check a Valkey INFO statistic that VegaDB does not track. Compute it
# from the keys instead, on both servers, so that the rest of each test still runs.
proc count_hashes_with_expiring_fields {client} {
    set count 0
    foreach key [$client keys *] {
        if {[$client type $key] ne "hash" || [set fields [$client hkeys $key]] eq {}} continue
        if {[tcl::mathfunc::max {*}[$client hpttl $key fields [llength $fields] {*}$fields]] >= 0} { incr count }
    }
    return $count
}

proc run_commands {code} {
    set command ""
    foreach line [split $code \n] {
        append command $line \n
        if {![info complete $command] || [regexp {(^|[^\\])(\\\\)*\\$} $line]} continue
        if {[catch { uplevel 1 $command } message]} {
            set ::testing 0
            report note "[string range [string trim $command] 0 80]: $message"
        }
        set command ""
    }
}

proc with_tags {tags code} {
    set old $::tags
    if {$::own_servers} { set tags [string map {external:skip ""} $tags] }
    set ::tags [concat $::tags [string map {\" ""} $tags]]
    if {[tags_acceptable $::tags why]} {
        uplevel 1 $code
    } else {
        report skip "a block with the tags $::tags: $why"
    }
    set ::tags $old
}
proc tags {tags code} { uplevel 1 [list with_tags $tags [list run_commands $code]] }

# The tests expect start_server to launch a new server. Except in the ACL files, reuse the existing
# server instead, after flushing its data and applying the settings that it accepts.
proc start_server {options {code undefined}} {
    set tags {}
    set overrides {}
    set config_lines {}
    foreach {option value} $options {
        if {$option in {tags overrides config_lines}} { set $option $value }
    }
    set block [list in_server $overrides $code]
    if {$::own_servers} { set block [list in_own_server [concat $overrides $config_lines] $code] }
    uplevel 1 [list with_tags $tags $block]
}
proc in_own_server {settings code} {
    set request start
    foreach {name value} $settings {
        if {$name eq "dir"} { set value [file normalize $value] }
        append request "\t$name $value"
    }
    puts $request
    flush stdout
    set ::port [gets stdin]
    uplevel 1 [list in_server {} $code]
}
proc in_server {overrides code} {
    lappend ::servers [dict create host $::host port $::port config [dict create port $::port]]
    reconnect
    catch { original_r flushall }
    catch { original_r function flush }
    foreach {name value} $overrides {
        if {![catch { original_r config get $name } old] && [llength $old] == 2} {
            set saved($name) [lindex $old 1]
            catch { original_r config set $name $value }
        }
    }
    uplevel 1 [list run_commands $code]
    foreach name [array names saved] { catch { original_r config set $name $saved($name) } }
    catch { original_r close }
    set ::servers [lrange $::servers 0 end-1]
}

set client [valkey $::host $::port]
set ::singledb [catch { $client select 9 }]
if {[catch { $client debug set-active-expire 1 }]} { lappend ::denytags needs:debug }
$client close
run_commands [string map {{[get_keys_with_volatile_items } {[count_hashes_with_expiring_fields }} [contents tests/unit/$unit.tcl]]
