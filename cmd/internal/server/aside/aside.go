// Package aside finds and measures what servers have renamed instead of deleting it, because it might be the last copy
// of something. Only an operator deletes these files, so `ashlar doctor` names them.
package aside

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// Kind says what an [Item] was.
type Kind string

// These are the kinds.
const (
	// Blocks are those of a node that was removed from its cluster.
	Blocks Kind = "blocks"
	// DamagedFiles are a metaserver's folder or a single file that a repair has replaced.
	DamagedFiles Kind = "damaged"
	// Metadata is the folder of a metaserver that may have changes which the cluster lacks.
	Metadata Kind = "metadata"
	// Store is a whole store that MinIO mode has replaced with a new copy of MinIO's data.
	Store Kind = "store"
)

// Item is a file or folder that was set aside.
type Item struct {
	Path string
	Kind Kind
	Size Size
}

// patterns match the names that servers give. The first match counts.
var patterns = []struct {
	name *regexp.Regexp
	kind Kind
}{
	{regexp.MustCompile(`^blocks\.removed-[0-9a-f]+$`), Blocks},
	{regexp.MustCompile(`.\.removed-[0-9a-f-]+$`), Metadata},
	{regexp.MustCompile(`.\.damaged-[1-9][0-9]*$`), DamagedFiles},
	{regexp.MustCompile(`^_ashlar-old-.`), Store},
}

// roleFolders are the subfolders of a disk of `ashlar server` in which single files are replaced.
var roleFolders = []string{"blocks", "meta"}

// list returns what was set aside in a server's folder, or beside it under the folder's own name. The items have no
// size yet. It blocks while the disk hangs, and leaves out what it cannot read.
func list(folder string) []Item {
	folder = filepath.Clean(folder)
	name := filepath.Base(folder)
	items := listIn(folder, "")
	for _, role := range roleFolders {
		items = append(items, listIn(filepath.Join(folder, role), "")...)
	}
	for _, prefix := range []string{name + ".removed-", name + ".damaged-", name + "-old-"} {
		items = append(items, listIn(filepath.Dir(folder), prefix)...)
	}
	return items
}

func listIn(dir, prefix string) (items []Item) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if kind := classify(e.Name()); kind != "" && strings.HasPrefix(e.Name(), prefix) {
			items = append(items, Item{Path: filepath.Join(dir, e.Name()), Kind: kind})
		}
	}
	return items
}

func classify(name string) Kind {
	for _, p := range patterns {
		if p.name.MatchString(name) {
			return p.kind
		}
	}
	return ""
}
