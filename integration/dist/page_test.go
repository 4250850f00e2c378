//go:build scenarios

package dist_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/manual"
	"github.com/ashlar/ashlar/integration/wait"
)

// reader types the commands of pages on machines, and compares their output with what the pages show.
type reader struct {
	t *testing.T
	// machines are found by their prompt, such as "host1#".
	machines map[string]*machine
	// words has the values of placeholders, and the addresses of the machines by those on the pages.
	words map[string]string
	// typed counts the commands, by prompt.
	typed map[string]int
}

// readBlocks returns the blocks of code between a heading of a page and the next one, of whatever level.
func readBlocks(t *testing.T, page, heading string) []string {
	t.Helper()
	section := manual.Section(t, manual.Read(t, repository+"/docs/"+page+".md"), heading)
	blocks := manual.Blocks(manual.WithoutSubsections(section))
	if len(blocks) == 0 {
		t.Fatalf("%s has no commands below %q", page, heading)
	}
	return blocks
}

var (
	// prompted finds a prompt and its command, with its continuation lines.
	prompted    = regexp.MustCompile(`(?m)^(host\d[#$]|you\$|app\$) ((?:.*\\\n)*.*)\n`)
	placeholder = regexp.MustCompile(`\b(10\.0\.0\.\d|[A-Z]+-TOKEN|ID|SECRET)\b`)
	// onlyLooks finds the commands that a reader repeats until the cluster has caught up.
	onlyLooks = regexp.MustCompile(`^ashlar (status|explain) ?`)
	// varies finds what differs from run to run in a quoted line of output: a cut hash, a log version, or a token.
	varies = regexp.MustCompile(`[0-9a-f]{8}…|…|1\\\.18|[A-Z]+-TOKEN`)
)

func (r *reader) fill(text string) string {
	return placeholder.ReplaceAllStringFunc(text, func(word string) string {
		if value, known := r.words[word]; known {
			return value
		}
		return word
	})
}

// follow types the commands of blocks, and returns the output of the last one.
func (r *reader) follow(blocks ...string) (out string) {
	r.t.Helper()
	for _, block := range blocks {
		outputs := prompted.Split(block, -1)[1:]
		for i, found := range prompted.FindAllStringSubmatch(block, -1) {
			out = r.enter(found[1], r.fill(found[2]), r.fill(outputs[i]))
		}
	}
	return out
}

// enter types one command, which must succeed and print the lines of shown.
func (r *reader) enter(prompt, command, shown string) (out string) {
	r.t.Helper()
	r.typed[prompt]++
	m := r.machines[prompt]
	var err error
	hasWorked := false
	defer func() {
		if !hasWorked {
			r.t.Errorf("%s %s: %v\nIt printed:\n%s\nThe page shows:\n%s", prompt, command, err, out, shown)
		}
	}()
	wait.Until(r.t, command, func() bool {
		out, err = m.try(inSession(command))
		hasWorked = err == nil && hasLines(out, shown)
		return hasWorked || !onlyLooks.MatchString(command)
	})
	if !hasWorked {
		r.t.FailNow()
	}
	return out
}

// inSession lets a command see the variables of earlier ones, as in one shell.
func inSession(command string) string {
	return "cd; touch .session; source .session; set -a\n" + command + "\nexport -p >.session"
}

// hasLines reports whether out has the lines of shown, in that order. It ignores the width of columns.
func hasLines(out, shown string) bool {
	pattern := "(?m)"
	for line := range strings.Lines(shown) {
		if words := strings.Fields(regexp.QuoteMeta(line)); len(words) > 0 {
			pattern += `^ *` + varies.ReplaceAllString(strings.Join(words, " +"), ".*") + `$(?s:.*)`
		}
	}
	return regexp.MustCompile(pattern).MatchString(out)
}
