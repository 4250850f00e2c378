//go:build scenarios

package kubernetes_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/manual"
)

var pages = []string{"../../docs/operate/kubernetes.md", "../../docs/operate/kubernetes-buckets.md"}

func readBlocks(t *testing.T) (blocks []string) {
	t.Helper()
	for _, page := range pages {
		blocks = append(blocks, manual.Blocks(manual.Read(t, page))...)
	}
	return blocks
}

// findBlock returns the only block of the pages that contains part.
func findBlock(t *testing.T, part string) (found string) {
	t.Helper()
	for _, block := range readBlocks(t) {
		if !strings.Contains(block, part) {
			continue
		}
		if found != "" {
			t.Fatalf("%q is in two blocks of the page", part)
		}
		found = block
	}
	if found == "" {
		t.Fatalf("no block of the page has %q", part)
	}
	return found
}

func TestEachBlockOfThePageIsRun(t *testing.T) {
	files, _ := filepath.Glob("*_test.go")
	isRun := map[string]bool{}
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, call := range regexp.MustCompile(`(?:\.follow\(|findBlock\((?:s\.)?t, )"([^"]+)"`).FindAllSubmatch(source, -1) {
			isRun[findBlock(t, string(call[1]))] = true
		}
	}
	for _, block := range readBlocks(t) {
		if !isRun[block] {
			t.Errorf("no test runs:\n%s", block)
		}
	}
}
