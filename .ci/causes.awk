# Reads the output of a failed step, and prints its causes: the panics, and how the test programs have ended. Without a
# panic, it adds the last lines. Run it with LC_ALL=C.

function has_failed(test) {
  if (verdict[test] != "FAILED") ends = ends "test " test " ... FAILED\n"
  verdict[test] = "FAILED"
}

length > 400 {
  $0 = substr($0, 1, 400)
  # Half a letter would make the output invalid UTF-8.
  sub(/[\200-\377]*$/, " [...]")
}
{ last[NR % 20] = $0 }

/^running [0-9]+ tests?$/ { program++; room = 0 }
/^test result: / { room = 0; split("", running) }
/^test result: ok\./ { has_passed[program++] = 1 }
/^test .* has been running for over / { running[$2]; next }
/^test .* \.\.\. (ok|FAILED)/ {
  test = substr($0, 6, index($0, " ... ") - 6)
  sub(/ - should panic$/, "", test)
  delete running[test]
  if (/ \.\.\. FAILED/) has_failed(test)
  else if (verdict[test] == "") verdict[test] = "ok"
  next
}
# What a test prints may tear another's verdict apart, but not this list.
is_list && /^    [^ ]/ { has_failed(substr($0, 5)); next }
{ is_list = $0 == "failures:" }

/^the test program .* has ended with status / {
  for (test in running) ends = ends "test " test " has not ended\n"
  split("", running)
}
/^the test program .* has ended with status |^timeout: |has overflowed its stack|^memory allocation of / {
  ends = ends $0 "\n"
  room = 0
  next
}

# A test that returns an error does not panic. Of a thread's panics at one place, the last one stays.
/ panicked at |^Error: |^note: test did not panic/ {
  key = program $0
  sub(/\([0-9]+\) panicked/, "", key)
  if (!(key in number)) number[key] = ++panics
  panic = number[key]
  split($0, quoted, "'")
  thread[panic] = quoted[2]
  program_of[panic] = program
  text[panic] = ""
  room = 12
}
/^(note: run with `RUST_BACKTRACE|stack backtrace:| +at [.\/]|failures:$|==== |---- )/ { room = 0 }
room > 0 && NF > 0 { text[panic] = text[panic] $0 "\n"; room-- }

END {
  for (panic = 1; panic <= panics; panic++) {
    if (has_passed[program_of[panic]] || verdict[thread[panic]] == "ok") continue
    # The other threads may be those of tests that expect a panic, so they are further from the end.
    if (verdict[thread[panic]] == "FAILED") own = own text[panic]
    else others = others text[panic]
  }
  printf "%s", others own ends
  if (others own == "") for (line = NR > 20 ? NR - 19 : 1; line <= NR; line++) print last[line % 20]
}
