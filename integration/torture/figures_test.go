//go:build scenarios

package torture

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ashlar/ashlar/integration/history"
)

func operation(client int, call, back time.Duration, outcome history.Outcome) history.Operation {
	return history.Operation{Client: client, Verb: history.Put, Call: int64(call), Return: int64(back), Outcome: outcome}
}

func TestFiguresOfAFault(t *testing.T) {
	const s = time.Second
	p := phase{fault: "f", from: int64(10 * s), heal: int64(20 * s), healed: int64(21 * s)}
	ops := []history.Operation{
		operation(0, 1*s, 2*s, history.Done),     // before
		operation(0, 9*s, 13*s, history.Unknown), // running during the fault
		operation(0, 13*s, 14*s, history.Refused),
		operation(0, 19*s, 22*s, history.Done), // answered after healing
		operation(0, 23*s, 24*s, history.Done),
		operation(1, 9*s, 11*s, history.Done),
		operation(1, 12*s, 16*s, history.Nothing),
		operation(1, 17*s, 25*s, history.Absent),
		operation(1, 26*s, 27*s, history.Done),
		operation(100, 12*s, 13*s, history.Done), // a direct reader, not a client of the SDK
	}
	want := Figures{Fault: "f", Times: 1, Operations: 6, Answered: 2, Ambiguous: 1, Failover: 15 * s, Recovery: 7 * s}
	if diff := cmp.Diff(want, p.figures(ops, 2)); diff != "" {
		t.Error(diff)
	}
}

// threeResults are the results of three runs, one of which failed.
func threeResults() []*Result {
	verdict := &history.Verdict{Operations: 10, Judged: 8, Ambiguous: 1, Keys: 2, Prefixes: 1}
	return []*Result{
		{Seed: 1, Verdict: verdict, Seconds: 30, Figures: []Figures{
			{Fault: "z", Times: 1, Operations: 4, Answered: 2, Failover: time.Second}, {Fault: "a+b", Times: 1, Alone: 1, Operations: 1, Answered: 1},
		}},
		{Seed: 2, Verdict: verdict, Seconds: 31, Figures: []Figures{
			{Fault: "z", Times: 1, Operations: 4, Answered: 4, Ambiguous: 1}, {Fault: "b+c", Times: 1, Operations: 3, Answered: 1, Recovery: time.Second},
		}},
		{Seed: 3, Fault: "y", Seconds: 2, Failure: "a port is in use\nand more", Figures: []Figures{{Fault: "y", Times: 1}}},
	}
}

func TestTable(t *testing.T) {
	table := &Table{}
	for _, r := range threeResults() {
		table.Add(r)
	}
	for name, print := range map[string]struct {
		to    func(io.Writer) error
		wants []string
	}{
		"text": {table.Print, []string{
			"y 1 0 - - 0.0 s 0.0 s", "z 2 8 12.5 % 75.0 % 1.0 s 0.0 s", "a+b 1 1 0.0 % 100.0 % 0.0 s 0.0 s",
			"3 runs in 63 s, 2 of them clean", "20 operations, 16 judged, 2 ambiguous", "6 searches", "not clean: seed 3, y: a port is in use",
		}},
		"Markdown": {table.Markdown, []string{
			"| --- | --: |", "| z | 2 | 8 | 12.5 % | 75.0 % | 1.0 s | 0.0 s |", "| two at once, 2 pairs | 2 | 4 | 0.0 % | 50.0 % | 0.0 s | 1.0 s |",
			"3 runs in 63 s, 2 of them clean", "beside the first 1 times",
		}},
	} {
		var text strings.Builder
		if err := print.to(&text); err != nil {
			t.Fatal(err)
		}
		words := strings.Join(strings.Fields(text.String()), " ")
		for _, want := range print.wants {
			if !strings.Contains(words, want) {
				t.Errorf("%s: no %q in\n%s", name, want, text.String())
			}
		}
	}
}

// TestResultsAreKept: the results that several campaigns have stored add up to one table.
func TestResultsAreKept(t *testing.T) {
	dir, want, got := t.TempDir(), &Table{}, &Table{}
	for _, r := range threeResults() {
		want.Add(r)
		if err := r.appendTo(dir); err != nil {
			t.Fatal(err)
		}
	}
	results, err := Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range results {
		got.Add(r)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

// TestRunsAreDrawn: a campaign does each run once, whether runs are parallel or not. A
// failure ends the campaign, unless Through is set.
func TestRunsAreDrawn(t *testing.T) {
	for _, through := range []bool{false, true} {
		u := &runningCampaign{Campaign: Campaign{Runs: 3, Through: through}}
		for i := range 2 {
			if n, more := u.nextRun(); n != i || !more {
				t.Errorf("drew %d, %v instead of %d", n, more, i)
			}
		}
		u.failed = append(u.failed, errors.New("a run failed"))
		if _, more := u.nextRun(); more != through {
			t.Errorf("through %v, and another is drawn: %v", through, more)
		}
		if _, more := u.nextRun(); more {
			t.Error("drew a fourth of three")
		}
	}
}

// toy is a fault that only records its calls.
type toy struct {
	name string
	fail error
	done []string
}

func (f *toy) Name() string { return f.name }

func (f *toy) Inject(context.Context) error {
	f.done = append(f.done, "inject")
	return f.fail
}

func (f *toy) Heal(context.Context) error {
	f.done = append(f.done, "heal")
	return nil
}

func TestTwoFaultsAtOnce(t *testing.T) {
	a, b := &toy{name: "a"}, &toy{name: "b", fail: errors.New("no leader to be found")}
	f, err := findFault([]Fault{a, &toy{name: "c"}, b}, "a+b")
	if err != nil || f.Name() != "a+b" {
		t.Fatalf("chose %v, %v", f, err)
	}
	if err := errors.Join(f.Inject(t.Context()), f.Heal(t.Context())); err != nil {
		t.Errorf("what cannot be beside another fault failed the run: %v", err)
	}
	if missed := f.(*combinedFault).missed; len(missed) != 1 || missed[0] != "b: no leader to be found" {
		t.Errorf("missed %q", missed)
	}
	if diff := cmp.Diff([][]string{{"inject", "heal"}, {"inject", "heal"}}, [][]string{a.done, b.done}); diff != "" {
		t.Error(diff)
	}
	if _, err := findFault([]Fault{a}, "a+d"); err == nil {
		t.Error("chose a fault that there is not")
	}
}

func TestPlan(t *testing.T) {
	one, two := Bed{Name: "one"}, Bed{Name: "two"}
	p := &plan{
		beds: []Bed{one, two}, singles: []choice{{one, "a"}, {one, "b"}, {two, "c"}},
		names: map[string][]string{"one": {"a", "b"}, "two": {"a", "c"}},
	}
	for n, want := range []string{"a", "b", "c"} {
		if got := p.chooseRun(n, 1).fault; got != want {
			t.Errorf("run %d is about %s", n, got)
		}
	}
	seen := map[string]bool{}
	for seed := range uint64(100) {
		c := p.chooseRun(3, seed)
		seen[c.fault] = true
		if again := p.chooseRun(99, seed); again.fault != c.fault {
			t.Errorf("seed %d gives %s and %s", seed, c.fault, again.fault)
		}
		if named, err := p.findBed(c.fault); err != nil || named.fault != c.fault {
			t.Errorf("%s is found as %+v, %v", c.fault, named, err)
		}
	}
	if !seen["a+b"] || !seen["b+a"] || !seen["a+c"] || len(seen) != 4 {
		t.Errorf("pairs %v", seen)
	}
	if _, err := p.findBed("b+c"); err == nil {
		t.Error("no bed has b and c")
	}
}
