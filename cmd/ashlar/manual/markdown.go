package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/ashlar/cli"
)

// writeMarkdown writes a page for root, and a page for each of its commands, with a section for each subcommand.
func writeMarkdown(root *cobra.Command, dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for _, c := range append(subcommands(root), root) {
		text := formatMarkdown(c, "#")
		if c != root {
			text += "The [global flags](ashlar.md) also apply.\n"
		}
		if err := os.WriteFile(filepath.Join(dir, pageName(c)+".md"), []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

func formatMarkdown(c *cobra.Command, heading string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s %s\n\n%s.\n\n%s", heading, c.CommandPath(), escapeMarkdown(c.Short), formatCodeBlock(c.UseLine()))
	for paragraph := range strings.SplitSeq(strings.Trim(c.Long, "\n"), "\n\n") {
		if hasLayout(paragraph) {
			b.WriteString(formatCodeBlock(paragraph))
		} else {
			b.WriteString(escapeMarkdown(paragraph) + "\n\n")
		}
	}
	if c.Example != "" {
		b.WriteString("Examples:\n\n" + formatCodeBlock(c.Example))
	}
	for _, s := range cli.FlagSections(c) {
		fmt.Fprintf(&b, "%s:\n\n%s", cmp.Or(s.Title, "Flags"), formatCodeBlock(cli.FormatFlags(s.Flags, codeColumns)))
	}
	if c.HasParent() {
		for _, sub := range subcommands(c) {
			b.WriteString(formatMarkdown(sub, heading+"#"))
		}
	}
	return b.String()
}

// codeColumns is how many characters of a code block the site shows without scrolling.
const codeColumns = 86

func formatCodeBlock(text string) string { return "```\n" + strings.Trim(text, "\n") + "\n```\n\n" }

// markup matches a code span, a flag, or a character that Markdown could interpret.
var markup = regexp.MustCompile("`[^`]+`|" + `\B--[a-z][a-z0-9-]*|[\\*_<>&\[\]#]`)

// escapeMarkdown keeps the code spans of a help text, formats flags as code, and makes all else appear as it is written.
func escapeMarkdown(text string) string {
	return markup.ReplaceAllStringFunc(text, func(match string) string {
		switch match[0] {
		case '`':
			return match
		case '-':
			return "`" + match + "`"
		}
		return fmt.Sprintf("&#%d;", match[0])
	})
}
