package metadamage

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/protocol"
)

const asideInfix = ".damaged-"

// MoveAside renames a file or folder durably to PATH.damaged-N, where N is one above the highest such number, and returns
// the new path. It deletes nothing. No server may have path open.
func MoveAside(path string) (string, error) { return moveAside(path, path) }

func moveAside(path, name string) (string, error) {
	numbers, err := asideNumbers(name)
	aside := asidePath(name, slices.Max(append(numbers, 0))+1)
	if err == nil {
		err = durablefile.Rename(filepath.Clean(path), aside)
	}
	if err != nil {
		return "", protocol.Errorf(protocol.Disk, "move %s aside: %w", path, err)
	}
	return aside, nil
}

// ListAside returns what MoveAside has made of path, the oldest first.
func ListAside(path string) (paths []string, err error) {
	numbers, err := asideNumbers(path)
	for _, n := range numbers {
		paths = append(paths, asidePath(path, n))
	}
	return paths, err
}

func asidePath(path string, n int) string { return filepath.Clean(path) + asideInfix + strconv.Itoa(n) }

func asideNumbers(path string) (numbers []int, err error) {
	path = filepath.Clean(path)
	entries, err := os.ReadDir(filepath.Dir(path))
	for _, e := range entries {
		digits, isAside := strings.CutPrefix(e.Name(), filepath.Base(path)+asideInfix)
		if n, _ := strconv.Atoi(digits); isAside && n > 0 && strconv.Itoa(n) == digits {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	return numbers, err
}
