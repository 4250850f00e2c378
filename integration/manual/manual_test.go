package manual_test

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/integration/manual"
)

const (
	start    = "\n```sh\n# Stop\n## a comment\nstart\n```\n\n"
	options  = "\n1. In a list:\n   ```\n   indented\n   ```\n\n"
	stop     = "\n```\n$ stop\n\nstopped\n```\n```sh\nagain\n```"
	sections = "\n## Start again\n\n## Start\n" + start + "### Options\n" + options + "## Stop\n" + stop
	page     = "# Title\n" + sections
)

func TestSectionEndsAtAHeadingOfItsLevel(t *testing.T) {
	for title, want := range map[string]string{"Title": sections, "Start": start + "### Options\n" + options, "Options": options, "Stop": stop} {
		if got := manual.Section(t, page, title); got != want {
			t.Errorf("%s is %q, not %q", title, got, want)
		}
	}
}

func TestWithoutSubsections(t *testing.T) {
	for title, want := range map[string]string{"Title": "\n", "Start": start, "Stop": stop} {
		if got := manual.WithoutSubsections(manual.Section(t, page, title)); got != want {
			t.Errorf("%s is %q, not %q", title, got, want)
		}
	}
}

func TestBlocks(t *testing.T) {
	all := []string{"# Stop\n## a comment\nstart\n", "   indented\n", "$ stop\n\nstopped\n", "again\n"}
	if got := manual.Blocks(page); !slices.Equal(got, all) {
		t.Errorf("the blocks are %q", got)
	}
	for language, want := range map[string][]string{"sh": {all[0], all[3]}, "": all[1:3], "s": nil} {
		if got := manual.BlocksIn(page, language); !slices.Equal(got, want) {
			t.Errorf("the blocks in %q are %q, not %q", language, got, want)
		}
	}
	if got := manual.FirstBlockIn(t, page, "sh"); got != all[0] {
		t.Errorf("the first block is %q", got)
	}
}

func TestLinesOfABlockIncludeItsFences(t *testing.T) {
	parts := map[bool]string{}
	for line, isCode := range manual.Lines("before\n  ```sh\ncode\n  ```\nafter") {
		parts[isCode] += line
	}
	if parts[false] != "before\nafter" || parts[true] != "  ```sh\ncode\n  ```\n" {
		t.Errorf("the prose is %q, and the code is %q", parts[false], parts[true])
	}
}

// failingTest records why a test would have ended.
type failingTest struct {
	testing.TB
	failure string
}

func (f *failingTest) Fatal(args ...any) { f.Fatalf("%s", fmt.Sprint(args...)) }

func (f *failingTest) Fatalf(format string, args ...any) {
	f.failure = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestWhatIsMissingFailsTheTest(t *testing.T) {
	path := filepath.Join(t.TempDir(), "page.md")
	if err := os.WriteFile(path, []byte(page), 0o600); err != nil {
		t.Fatal(err)
	}
	text := manual.Read(t, path)
	if text != page {
		t.Fatalf("the page is %q", text)
	}
	for missing, find := range map[string]func(testing.TB){
		"page.md.old": func(t testing.TB) { manual.Read(t, path+".old") },
		"a comment":   func(t testing.TB) { manual.Section(t, text, "a comment") },
		"yaml":        func(t testing.TB) { manual.FirstBlockIn(t, text, "yaml") },
	} {
		f := &failingTest{TB: t}
		var running sync.WaitGroup
		running.Go(func() { find(f) })
		running.Wait()
		if !strings.Contains(f.failure, missing) {
			t.Errorf("without %s, the failure is %q", missing, f.failure)
		}
	}
}
