package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/cmd/ashlar/cli"
)

// edition is the text in the footer of each page.
type edition struct{ version, date string }

func pageName(c *cobra.Command) string { return strings.ReplaceAll(c.CommandPath(), " ", "-") }

func subcommands(c *cobra.Command) []*cobra.Command {
	return slices.DeleteFunc(slices.Clone(c.Commands()), func(sub *cobra.Command) bool { return !sub.IsAvailableCommand() })
}

// page is a manual page in the format of man(7). Cobra's own generator reads help as
// Markdown, and so loses the * and _ of patterns and variables.
type page struct{ strings.Builder }

func formatPage(c *cobra.Command, e edition) string {
	var p page
	p.macro(".TH %s 1 %s \"Ashlar %s\" \"Ashlar Manual\"", strings.ToUpper(pageName(c)), e.date, e.version)
	p.macro(".SH NAME")
	p.text(pageName(c) + " - " + c.Short)
	p.macro(".SH SYNOPSIS")
	p.text(c.UseLine())
	p.macro(".SH DESCRIPTION")
	if c.Long == "" {
		p.text(c.Short + ".")
	} else {
		p.paragraphs(c.Long)
	}
	if subs := subcommands(c); len(subs) > 0 {
		p.macro(".SH COMMANDS")
		for _, sub := range subs {
			p.macro(".TP\n.BR %s (1)", escape(pageName(sub)))
			p.text(sub.Short)
		}
	}
	for i, s := range cli.FlagSections(c) {
		if i == 0 {
			p.macro(".SH OPTIONS")
		}
		if s.Title != "" {
			p.macro(".SS %s", s.Title)
		}
		s.Flags.VisitAll(p.flag)
	}
	if c.Example != "" {
		p.macro(".SH EXAMPLES")
		p.verbatim(c.Example)
	}
	if c.HasParent() {
		p.macro(".SH SEE ALSO")
		if parent := c.Parent(); parent.HasParent() {
			p.macro(".BR %s (1),", escape(pageName(parent)))
		}
		p.macro(".BR %s (1)", c.Root().Name())
		p.text("for the options that all commands have.")
	}
	return p.String()
}

func (p *page) macro(format string, args ...any) { fmt.Fprintf(p, format+"\n", args...) }

// text writes lines so that none is read as a macro.
func (p *page) text(text string) {
	for line := range strings.SplitSeq(escape(text), "\n") {
		if strings.HasPrefix(line, ".") {
			line = `\&` + line
		}
		p.WriteString(line + "\n")
	}
}

func (p *page) verbatim(text string) {
	p.macro(".nf")
	p.text(text)
	p.macro(".fi")
}

// paragraphs writes help text. A paragraph with indented lines keeps its layout.
func (p *page) paragraphs(text string) {
	for i, paragraph := range strings.Split(strings.Trim(text, "\n"), "\n\n") {
		if i > 0 {
			p.macro(".PP")
		}
		if hasLayout(paragraph) {
			p.verbatim(paragraph)
		} else {
			p.text(paragraph)
		}
	}
}

func hasLayout(paragraph string) bool {
	return strings.Contains("\n"+paragraph, "\n ") || strings.Contains(paragraph, "\t")
}

func (p *page) flag(f *pflag.Flag) {
	if f.Hidden {
		return
	}
	names := "--" + f.Name
	if f.Shorthand != "" {
		names = "-" + f.Shorthand + ", " + names
	}
	value, usage := pflag.UnquoteUsage(f)
	if value != "" {
		value = ` \fI` + escape(value) + `\fR`
	}
	if !slices.Contains([]string{"", "false", "0", "0s", "[]"}, f.DefValue) {
		usage += " (default " + f.DefValue + ")"
	}
	p.macro(".TP\n\\fB%s\\fR%s", escape(names), value)
	p.text(usage)
}

// escape protects the characters that roff would replace with typographic ones, so that commands can be copied from the
// page.
var escape = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "~", `\(ti`, "^", `\(ha`).Replace
