package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/integration/manual"
	"github.com/ashlar/ashlar/integration/tier"
)

// readManual returns the README and the users' pages, by their paths.
func readManual(t *testing.T) map[string]string {
	t.Helper()
	pages := map[string]string{}
	for _, pattern := range []string{"README.md", "docs/README.md", "docs/start/*", "docs/use/*", "docs/operate/*", "docs/recover/*", "docs/concepts/*"} {
		paths, err := filepath.Glob("../../../" + pattern)
		if err != nil || len(paths) == 0 {
			t.Fatalf("no page is %s: %v", pattern, err)
		}
		for _, path := range paths {
			pages[path] = readPage(t, path)
		}
	}
	return pages
}

func readPage(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestManualHasTheTerms: people search for the terms of the field, and a paraphrase hides them.
func TestManualHasTheTerms(t *testing.T) {
	var all strings.Builder
	for _, text := range readManual(t) {
		all.WriteString(strings.ToLower(text))
	}
	for _, term := range []string{
		"S3-compatible", "presigned URL", "bucket policies", "certificate authority", "mTLS", "mutual TLS", "authentication", "audit log",
		"throughput", "latency", "CPU", "deduplication", "garbage collection", "replication factor", "erasure coding", "rate limit",
		"quorum", "network partition", "failover", "disaster recovery", "bit rot", "free space", "reverse proxy",
		"# Rotate a key", "# Replace a disk", "# Put it behind nginx",
	} {
		if !strings.Contains(all.String(), strings.ToLower(term)) {
			t.Errorf("no page for users has %q", term)
		}
	}
}

// TestManualHasTheNginxFile: the page shows the lines that are tested with nginx.
func TestManualHasTheNginxFile(t *testing.T) {
	shown := manual.FirstBlockIn(t, readPage(t, docs+"/../operate/gateway.md"), "nginx")
	file := readPage(t, docs+"/../../deploy/nginx/ashlar.conf")
	if lines := regexp.MustCompile(`\A(#.*\n)*`).ReplaceAllString(file, ""); shown != lines {
		t.Errorf("the page must have these lines:\n%s", lines)
	}
}

// TestManualCommands: the tree of commands accepts every command line of the manual. Nothing is run.
func TestManualCommands(t *testing.T) {
	tier.Need(t, tier.CI)
	pages := readManual(t)
	reference, err := filepath.Glob(docs + "/*.md")
	if err != nil || len(reference) == 0 {
		t.Fatalf("%s has no pages: %v", docs, err)
	}
	for _, path := range reference {
		pages[path] = readPage(t, path)
	}
	count := 0
	// Each check builds the tree of commands anew, and many lines occur more than once.
	accepted := map[string]bool{}
	for path, text := range pages {
		for _, c := range findCommands(text) {
			count++
			key := fmt.Sprintf("%#v", c)
			if accepted[key] {
				continue
			}
			err := c.check()
			accepted[key] = err == nil
			if err != nil {
				t.Errorf("%s: ashlar %s: %v", strings.TrimPrefix(path, "../../../"), strings.Join(c.args, " "), err)
			}
		}
	}
	if count < 200 {
		t.Errorf("only %d commands were found", count)
	}
}

func TestManualCommandsReportsBadLines(t *testing.T) {
	block := func(line string) string { return "```\n" + line + "\n```\n" }
	for text, accepted := range map[string]bool{
		"Run `ashlar key rotate`, or `ashlar gc set --grace`.":        true,
		block("you$ ashlar audit --since VERSION -o json > rows # a"): true,
		block("ashlar key create --allow 'all:*' --name 'a; b'"):      true,
		"Run `ashlar key turn`.":                                      false,
		"Run `ashlar gc set --speed`.":                                false,
		"Run `ashlar key rotate a b`.":                                false,
		block("$ ashlar key rotate"):                                  false,
		block("ashlar gc set --grace soon"):                           false,
		block("host1$ ashlar ls \\\n  --wide"):                        false,
		block("tar c . | A=b ashlar put -"):                           false,
		block("you$ until ashlar node may-stop; do sleep 1; done"):    false,
		block("runuser -u ashlar -- ashlar stats"):                    false,
		block("docker exec ashlar ashlar stats"):                      false,
	} {
		found := findCommands(text)
		var err error
		for _, c := range found {
			err = errors.Join(err, c.check())
		}
		if len(found) == 0 || accepted != (err == nil) {
			t.Errorf("%q has %d commands: %v", text, len(found), err)
		}
	}
}

// pageCommand is the words after "ashlar". Within a sentence, it may lack its arguments and the value of its last flag.
type pageCommand struct {
	args       []string
	inSentence bool
}

var (
	inlineCode  = regexp.MustCompile("`([^`]+)`")
	shellPrompt = regexp.MustCompile(`^\s*(\w*\$|\w+#) `)
	// shellWord matches a comment, a redirection, an operator or a word.
	shellWord     = regexp.MustCompile(`#.*|\d?[<>]+&? ?[^\s|;&]+|[|;&]+|(?:'[^']*'|"[^"]*"|[^\s|;&<>])+`)
	notAnArgument = regexp.MustCompile(`^(#|\d?[<>])`)
	placeholder   = regexp.MustCompile(`^[A-Z][A-Z-]*$|\$`)
)

func findCommands(page string) (found []pageCommand) {
	for line, isCode := range manual.Lines(strings.ReplaceAll(page, "\\\n", " ")) {
		if isCode {
			found = append(found, parseShell(shellPrompt.ReplaceAllString(line, ""), false)...)
		}
		for _, code := range inlineCode.FindAllStringSubmatch(line, -1) {
			found = append(found, parseShell(strings.ReplaceAll(code[1], `\|`, "|"), true)...)
		}
	}
	return found
}

// parseShell returns the calls of ashlar in a line of the shell.
func parseShell(line string, inSentence bool) (found []pageCommand) {
	var words []string
	for _, word := range append(shellWord.FindAllString(line, -1), ";") {
		switch {
		case strings.ContainsAny(word[:1], "|;&"):
			if words = dropWrappers(words); len(words) > 0 && words[0] == "ashlar" {
				found = append(found, pageCommand{words[1:], inSentence})
			}
			words = nil
		case !notAnArgument.MatchString(word):
			words = append(words, strings.Trim(word, `'"`))
		}
	}
	return found
}

// dropWrappers returns the command that the words run in the end.
func dropWrappers(words []string) []string {
	for len(words) > 1 {
		switch exec := slices.Index(words, "exec"); {
		case words[0] == "until" || strings.Contains(words[0], "="):
			words = words[1:]
		case (words[0] == "runuser" || words[0] == "kubectl") && slices.Contains(words, "--"):
			words = words[slices.Index(words, "--")+1:]
		case words[0] == "docker" && exec > 0 && exec+2 < len(words):
			words = words[exec+2:]
		default:
			return words
		}
	}
	return words
}

func (c pageCommand) check() error {
	cmd, args, err := testRoot().Find(c.args)
	if err != nil {
		return err
	}
	cmd.InitDefaultHelpFlag()
	flags := cmd.Flags()
	if last := len(args) - 1; c.inSentence && last >= 0 && strings.HasPrefix(args[last], "--") && !strings.Contains(args[last], "=") {
		if flags.Lookup(args[last][2:]) == nil {
			return fmt.Errorf("unknown flag: %s", args[last])
		}
		args = args[:last]
	}
	err = flags.ParseAll(args, func(f *pflag.Flag, value string) error {
		if placeholder.MatchString(value) {
			f.Changed = true
			return nil
		}
		return flags.Set(f.Name, value)
	})
	if err != nil || c.inSentence && flags.NArg() == 0 {
		return err
	}
	return errors.Join(cmd.ValidateArgs(flags.Args()), cmd.ValidateRequiredFlags(), cmd.ValidateFlagGroups())
}
