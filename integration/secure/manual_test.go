//go:build scenarios

package secure_test

import (
	"errors"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/integration/manual"
)

// guide is a page below docs/ whose commands are typed on a site.
type guide struct {
	site *site
	text string
}

func (s *site) open(name string) guide {
	s.t.Helper()
	return guide{s, manual.Read(s.t, "../../docs/"+name+".md")}
}

// blocks returns the blocks of code between a heading and the next one, of which there must be want.
func (g guide) blocks(heading string, want int) []string {
	g.site.t.Helper()
	blocks := manual.Blocks(manual.WithoutSubsections(manual.Section(g.site.t, g.text, heading)))
	if len(blocks) == 0 || want > 0 && len(blocks) != want {
		g.site.t.Fatalf("%q has %d blocks of code", heading, len(blocks))
	}
	return blocks
}

// follow types all commands below a heading, and returns their output.
func (g guide) follow(heading string) string {
	g.site.t.Helper()
	return g.site.follow(g.blocks(heading, 0)...)
}

var (
	// typed finds a prompt and its command, with its continuation lines.
	typed = regexp.MustCompile(`(?m)^((?:host\d|you|app)[$#]) ((?:.*\\\n)*.*)\n`)
	// settingsFile finds a block that is the content of a file.
	settingsFile = regexp.MustCompile(`^# (/etc/\S+) on 10\.0\.0\.(\d)\n`)
	shownError   = regexp.MustCompile(`^ashlar: [a-z-]+:`)
)

// follow types the commands of blocks. If a block shows an error, the command must fail with the same kind of
// error. If `echo $?` follows, it must also have that exit code.
func (s *site) follow(blocks ...string) (output string) {
	s.t.Helper()
	for _, block := range blocks {
		if found := settingsFile.FindStringSubmatch(block); found != nil {
			h := s.host("host" + found[2])
			s.check(os.WriteFile(h.root+found[1], []byte(s.localize(h, block[len(found[0]):])), 0o600))
			continue
		}
		commands, shown := typed.FindAllStringSubmatch(block, -1), typed.Split(block, -1)[1:]
		if len(commands) == 0 {
			s.t.Fatalf("no command has a prompt in:\n%s", block)
		}
		code := 0
		for i, c := range commands {
			prompt, command := c[1], c[2]
			if !strings.HasPrefix(command, "ashlar service ") {
				s.awaitServices()
			}
			switch kind := shownError.FindString(shown[i]); {
			case command == "echo $?":
				if want := strings.TrimSpace(shown[i]); strconv.Itoa(code) != want {
					s.t.Fatalf("%s: exit code %d, not %s", commands[i-1][2], code, want)
				}
			case kind != "":
				out, err := s.try(prompt, command)
				var exit *exec.ExitError
				if !errors.As(err, &exit) || !strings.Contains(out, kind) {
					s.t.Fatalf("%s %s must fail with %q: %v: %s", prompt, command, kind, err, out)
				}
				code = exit.ExitCode()
			default:
				output += s.must(prompt, command)
				code = 0
			}
		}
	}
	return output
}
