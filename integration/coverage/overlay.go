// Package coverage measures which statements of the product a test runs, also in the servers that it kills. It gives the
// compiler copies of the source files in which each block marks itself in a file that all processes of the test share.
// From those marks, it tells which tests add most statements for each second of CPU time.
package coverage

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strconv"
	"strings"
)

// Variable names the file in which a process that is built with an overlay records its blocks.
const Variable = "COVERAGE_HITS"

// mostBlocks is the size of that file, and must be the same in package hits.
const mostBlocks = 1 << 19

// What `go tool cover -var=counters` writes.
var (
	counter       = regexp.MustCompile(`counters\.Count\[(\d+)\] = 1`)
	statements    = regexp.MustCompile(`(?m)^\t\t(\d+), // \d+$`)
	packageClause = regexp.MustCompile(`(?m)^package \w+`)
	generated     = regexp.MustCompile(`(?m)^// Code generated .* DO NOT EDIT\.$`)
)

// Overlay is the source of some packages with marks.
type Overlay struct {
	// Flag makes the go command use it.
	Flag string
	// statements has their number for each block.
	statements []int
}

// WriteOverlay writes the copies of the packages' files into dir. It leaves generated code out.
func WriteOverlay(dir string, folders []string) (*Overlay, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	tool, err := exec.Command("go", "tool", "-n", "cover").Output()
	if err != nil {
		return nil, fmt.Errorf("cannot find Go's tool cover: %w", err)
	}
	o, replaced := &Overlay{Flag: "-overlay=" + filepath.Join(dir, "overlay.json")}, map[string]string{}
	for _, folder := range folders {
		files, err := filepath.Glob(filepath.Join(folder, "*.go"))
		if err != nil {
			return nil, err
		}
		for _, file := range files {
			marked, err := o.markFile(strings.TrimSpace(string(tool)), file)
			if err != nil {
				return nil, err
			}
			if marked == "" {
				continue
			}
			replaced[file] = filepath.Join(dir, fmt.Sprint(len(replaced), ".go"))
			if err := os.WriteFile(replaced[file], []byte(marked), 0o644); err != nil {
				return nil, err
			}
		}
	}
	if len(o.statements) > mostBlocks {
		return nil, fmt.Errorf("the product has %d blocks; raise mostBlocks, which is %d", len(o.statements), mostBlocks)
	}
	text, err := json.Marshal(map[string]any{"Replace": replaced})
	if err != nil {
		return nil, err
	}
	return o, os.WriteFile(filepath.Join(dir, "overlay.json"), text, 0o644)
}

// markFile adds the file's blocks, and returns its source with their marks. That is empty if the file is not measured.
func (o *Overlay) markFile(tool, file string) (string, error) {
	if strings.HasSuffix(file, "_test.go") {
		return "", nil
	}
	counted, err := exec.Command(tool, "-mode=set", "-var=counters", file).Output()
	if err != nil {
		return "", fmt.Errorf("cannot add counters to %s: %w", file, err)
	}
	_, source, _ := strings.Cut(string(counted), "\n")
	source, table, _ := strings.Cut(source, "\nvar counters = struct {")
	if generated.MatchString(source) || !counter.MatchString(source) {
		return "", nil
	}
	first := len(o.statements)
	for _, match := range statements.FindAllStringSubmatch(table, -1) {
		count, _ := strconv.Atoi(match[1])
		o.statements = append(o.statements, count)
	}
	source = counter.ReplaceAllString(source, fmt.Sprintf("_hits.Mark(%d + $1)", first))
	end := packageClause.FindStringIndex(source)[1]
	return fmt.Sprintf("%s; import _hits %q%s", source[:end], reflect.TypeFor[Overlay]().PkgPath()+"/hits", source[end:]), nil
}
