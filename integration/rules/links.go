package rules

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/ashlar/ashlar/integration/manual"
)

var (
	// link matches the target of a Markdown link: the file, which is empty for the same page, and the anchor.
	link = regexp.MustCompile(`\]\(([^)#\s]*)(?:#([^)]*))?\)`)
	// heading matches the title of a section.
	heading = regexp.MustCompile(`^#+ (.*)`)
	// notInAnchor matches what GitHub leaves out of a title when it makes the anchor.
	notInAnchor = regexp.MustCompile(`[^\pL\pN _-]`)
)

// page is a Markdown file. Its lines of code blocks are empty.
type page struct {
	path    string
	lines   []string
	anchors map[string]bool
}

func parsePage(rel, text string) page {
	p := page{path: rel, anchors: map[string]bool{}}
	for line, isCode := range manual.Lines(text) {
		if isCode {
			line = ""
		}
		p.lines = append(p.lines, line)
		if title := heading.FindStringSubmatch(line); title != nil {
			first := strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(title[1]), ""), " ", "-")
			anchor := first
			for n := 1; p.anchors[anchor]; n++ {
				anchor = fmt.Sprint(first, "-", n)
			}
			p.anchors[anchor] = true
		}
	}
	return p
}

// CheckLinks finds links in Markdown pages to files or headings that do not exist. It does not follow
// links to other hosts.
func CheckLinks(root string) ([]Finding, error) {
	var pages []page
	anchors := map[string]map[string]bool{}
	err := walkFiles(root, func(rel string) error {
		if !strings.HasSuffix(rel, ".md") {
			return nil
		}
		text, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(rel)))
		p := parsePage(rel, string(text))
		pages, anchors[rel] = append(pages, p), p.anchors
		return err
	})
	var out []Finding
	for _, p := range pages {
		for i, line := range p.lines {
			for _, found := range link.FindAllStringSubmatch(line, -1) {
				file, anchor := found[1], found[2]
				if strings.Contains(file, "://") {
					continue
				}
				target, at := p.path, fmt.Sprintf("%s:%d", p.path, i+1)
				if file != "" {
					target = path.Join(path.Dir(p.path), file)
				}
				if _, err := os.Stat(filepath.Join(root, filepath.FromSlash(target))); err != nil {
					out = append(out, Finding{at, "links to " + file + ", which is not there"})
				} else if anchor != "" && !anchors[target][anchor] {
					out = append(out, Finding{at, "links to #" + anchor + ", but " + target + " has no such heading"})
				}
			}
		}
	}
	return out, err
}
