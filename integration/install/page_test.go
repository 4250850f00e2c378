//go:build scenarios

package install_test

import (
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/manual"
)

// step is one command of a page and its output there.
type step struct {
	command string
	output  []string
}

// readPage returns a page with its ports from 7400 on moved to base.
func readPage(t *testing.T, name string, base int) string {
	t.Helper()
	return regexp.MustCompile(`127\.0\.0\.1:74\d\d`).ReplaceAllStringFunc(manual.Read(t, "../../"+name), func(at string) string {
		port, _ := strconv.Atoi(at[len(at)-2:])
		return "127.0.0.1:" + strconv.Itoa(base+port)
	})
}

// pageSteps returns the commands of a section, in order.
func pageSteps(t *testing.T, page, heading string) []step {
	t.Helper()
	var out []step
	for _, block := range manual.BlocksIn(manual.Section(t, page, heading), "") {
		for line := range strings.SplitSeq(strings.TrimSuffix(block, "\n"), "\n") {
			if command, ok := strings.CutPrefix(line, "$ "); ok {
				out = append(out, step{command: command})
			} else if len(out) > 0 {
				out[len(out)-1].output = append(out[len(out)-1].output, line)
			}
		}
	}
	if len(out) == 0 {
		t.Fatalf("the page has no commands below %q", heading)
	}
	return out
}

// varying matches what differs from run to run: ids, keys, amounts with units, folders.
var varying = regexp.MustCompile(`\b[0-9a-f]{8,}\b|\b(ASHK|ashlar_)\w+|\b\d[\d.:]*( ?([KMGT]i)?B| ?(ms|µs|s|m|h|d))?\b|(^| )/\S+`)

// lineShape returns a line without its varying parts.
func lineShape(line string) string {
	return strings.Join(strings.Fields(varying.ReplaceAllString(line, " # ")), " ")
}

// firstDifference returns the first line of a page that the command no longer prints, or "".
// A line "..." in a page stands for any further output.
func firstDifference(want, got []string) string {
	for i, line := range want {
		if line == "..." {
			return ""
		}
		if i >= len(got) || lineShape(line) != lineShape(got[i]) {
			return line
		}
	}
	if len(got) > len(want) {
		return "(nothing more)"
	}
	return ""
}
