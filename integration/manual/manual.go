// Package manual finds the sections and code blocks of Markdown pages, so that tests can run what a page shows.
//
// It reads only the page that a test asks for, while that test runs. So Go's test log names exactly the pages on which
// a result depends.
package manual

import (
	"iter"
	"os"
	"regexp"
	"strings"
	"testing"
)

const fence = "```"

// headingLine matches the marks and the title of a heading.
var headingLine = regexp.MustCompile(`^(#+) (.*)`)

// Read returns the text of a page. Call it in a test, because the test log does not cover init and TestMain.
func Read(t testing.TB, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// Lines yields each line with its newline, and whether it belongs to a code block. The fences belong to their block.
func Lines(text string) iter.Seq2[string, bool] {
	return func(yield func(string, bool) bool) {
		isOpen := false
		for line := range strings.Lines(text) {
			_, isFence := cutFence(line)
			if !yield(line, isOpen || isFence) {
				return
			}
			if isFence {
				isOpen = !isOpen
			}
		}
	}
}

func cutFence(line string) (language string, isFence bool) {
	return strings.CutPrefix(strings.TrimSpace(line), fence)
}

// Section returns the text below the first heading with this title, with its subsections. The test fails if there is none.
func Section(t testing.TB, text, title string) string {
	t.Helper()
	var section strings.Builder
	level := 0
	for line, isCode := range Lines(text) {
		heading := headingLine.FindStringSubmatch(line)
		isHeading := heading != nil && !isCode
		switch {
		case level == 0:
			if isHeading && heading[2] == title {
				level = len(heading[1])
			}
		case isHeading && len(heading[1]) <= level:
			return section.String()
		default:
			section.WriteString(line)
		}
	}
	if level == 0 {
		t.Fatalf("the page has no section %q", title)
	}
	return section.String()
}

// WithoutSubsections returns the part of a section before its first subsection.
func WithoutSubsections(section string) string {
	end := 0
	for line, isCode := range Lines(section) {
		if !isCode && headingLine.MatchString(line) {
			break
		}
		end += len(line)
	}
	return section[:end]
}

// Blocks returns the content of all code blocks. Each line keeps its indentation and its newline.
func Blocks(text string) (blocks []string) {
	for _, code := range parseBlocks(text) {
		blocks = append(blocks, code)
	}
	return blocks
}

// BlocksIn is Blocks for one language, such as "sh". The language "" chooses the blocks that name none.
func BlocksIn(text, language string) (blocks []string) {
	for named, code := range parseBlocks(text) {
		if named == language {
			blocks = append(blocks, code)
		}
	}
	return blocks
}

// FirstBlockIn returns the first code block in a language. The test fails if there is none.
func FirstBlockIn(t testing.TB, text, language string) string {
	t.Helper()
	blocks := BlocksIn(text, language)
	if len(blocks) == 0 {
		t.Fatalf("no code block has the language %q in:\n%s", language, text)
	}
	return blocks[0]
}

// parseBlocks yields the language and the content of each code block.
func parseBlocks(text string) iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		var language, code string
		isOpen := false
		for line := range strings.Lines(text) {
			named, isFence := cutFence(line)
			switch {
			case isFence && isOpen:
				if !yield(language, code) {
					return
				}
				isOpen = false
			case isFence:
				language, code, isOpen = named, "", true
			case isOpen:
				code += line
			}
		}
	}
}
