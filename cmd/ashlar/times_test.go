package main

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
)

// printedTime matches whatever looks like a time of day, with the date and the zone that stand beside it.
var printedTime = regexp.MustCompile(`(\d{4}-\d\d-\d\d[ T]|\b)\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:\d\d| [A-Z]{3,4}\b)?`)

// feedTimesBack is the script command `feedback PROGRAM ARGS...`. It runs the program, and pastes each time that it prints,
// without quotes and in another zone, into the commands that take one. They work on the bucket "old".
func feedTimesBack(ts *testscript.TestScript, _ bool, args []string) {
	ts.Check(ts.Exec(args[0], args[1:]...))
	times := printedTime.FindAllString(ts.ReadFile("stdout")+ts.ReadFile("stderr"), -1)
	if len(times) == 0 {
		ts.Fatalf("no time was printed")
	}
	defer ts.Setenv("TZ", ts.Getenv("TZ"))
	ts.Setenv("TZ", "Asia/Kathmandu")
	slices.Sort(times)
	for _, printed := range slices.Compact(times) {
		instant, err := time.Parse(time.RFC3339, strings.Replace(printed, " ", "T", 1))
		ts.Check(err)
		switch {
		case ts.Getenv("fed "+printed) != "":
		case instant.After(time.Now()):
			feedFuture(ts, printed, instant)
		default:
			feedPast(ts, printed, instant)
		}
		ts.Setenv("fed "+printed, "yes")
	}
}

var takersOfThePast = []string{
	"ls old --at TIME", "get old/a - --at=TIME", "snapshot restore old TIME --dry-run", "find old --newer-than TIME", "find old --older-than TIME",
	"export ls copy old --at TIME", "audit --object old/a --since TIME", "audit --object old/a --until TIME",
}

// paste runs a line, with the time in the place of TIME, and returns its standard output.
func paste(ts *testscript.TestScript, line, printed string) (string, error) {
	err := ts.Exec("ashlar", strings.Fields(strings.Replace(line, "TIME", printed, 1))...)
	return ts.ReadFile("stdout"), err
}

func feedPast(ts *testscript.TestScript, printed string, instant time.Time) {
	for _, line := range takersOfThePast {
		want, err := paste(ts, line, instant.UTC().Format(time.RFC3339))
		ts.Check(err)
		if got, err := paste(ts, line, printed); err != nil || got != want {
			ts.Fatalf("%s with %s prints %q, and not %q: %v", line, printed, got, want, err)
		}
	}
	_, err := paste(ts, "ls old --at TIME", printed)
	ts.Check(err)
	expectEcho(ts, instant)
}

func feedFuture(ts *testscript.TestScript, printed string, instant time.Time) {
	for _, line := range takersOfThePast {
		if _, err := paste(ts, line, printed); err == nil || !strings.Contains(ts.ReadFile("stderr"), "in the future") {
			ts.Fatalf("%s with %s is not refused as the future: %v", line, printed, err)
		}
	}
	_, err := paste(ts, "lock locked/a --bypass-governance --retention governance:TIME", printed)
	ts.Check(err)
	ts.Check(ts.Exec("ashlar", "stat", "locked/a"))
	expectEcho(ts, instant)

	out, err := paste(ts, "key create --allow read:old -o json --expires TIME", printed)
	ts.Check(err)
	var key struct {
		Ends int64 `json:"ends_unix_ms"`
	}
	ts.Check(json.Unmarshal([]byte(out), &key))
	if time.UnixMilli(key.Ends).Sub(instant).Abs() > time.Minute { // The period begins when the request arrives.
		ts.Fatalf("a key that expires at %s ends at %v", printed, time.UnixMilli(key.Ends))
	}
}

// expectEcho requires that the last command has printed the instant, in the zone of Kathmandu.
func expectEcho(ts *testscript.TestScript, instant time.Time) {
	want := instant.In(time.FixedZone("", (5*60+45)*60)).Format("2006-01-02[ T]15:04:05") + `\+05:45`
	if !regexp.MustCompile(want).MatchString(ts.ReadFile("stdout") + ts.ReadFile("stderr")) {
		ts.Fatalf("the output lacks %s", want)
	}
}

// setTimeAhead is the script command `ahead NAME PERIOD`, which sets a variable to the time after that period.
func setTimeAhead(ts *testscript.TestScript, _ bool, args []string) {
	period, err := time.ParseDuration(args[1])
	ts.Check(err)
	ts.Setenv(args[0], time.Now().Add(period).Format(time.RFC3339))
}
