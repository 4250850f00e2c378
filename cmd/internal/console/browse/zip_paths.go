package browse

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"strings"
	"unicode"

	"github.com/ashlar/ashlar/internal/text/filename"
)

const (
	// maxFileName is the longest name that common file systems allow, in bytes.
	maxFileName = 255
	// maxExtension is the longest extension that is kept when a name is shortened or numbered.
	maxExtension = 16
)

// unsafeInName matches control characters, and the characters that Windows forbids or drops. Its last part covers "." and "..".
var unsafeInName = regexp.MustCompile(`[\p{Cc}\x{202A}-\x{202E}\x{2066}-\x{2069}<>:"\\|?*]|[. ]$`)

// zipPaths gives each object a path that stays inside the folder where the zip file is unpacked, and that collides with
// no other path on Linux, macOS or Windows.
type zipPaths struct {
	// folders is indexed by the folder's name in the bucket.
	folders map[childName]zipFolder
	// taken is indexed by foldName. It counts how often a name was wanted.
	taken map[childName]int
}

// childName is a name in the folder whose id is parent. The top folder has the id 0.
type childName struct {
	parent int
	name   string
}

type zipFolder struct {
	id   int
	name string
}

func newZipPaths() zipPaths { return zipPaths{map[childName]zipFolder{}, map[childName]int{}} }

// count returns the number of files and folders.
func (z zipPaths) count() int { return len(z.taken) }

// assign returns the path for an object. The name and the path of a folder end in a slash.
func (z zipPaths) assign(name string, isFolder bool) string {
	parts, parent := strings.Split(name, "/"), 0
	last := len(parts) - 1
	for i, part := range parts[:last] {
		folder, found := z.folders[childName{parent, part}]
		if !found {
			folder = zipFolder{len(z.folders) + 1, z.reserve(parent, part)}
			z.folders[childName{parent, part}] = folder
		}
		parts[i], parent = folder.name, folder.id
	}
	if !isFolder {
		parts[last] = z.reserve(parent, parts[last])
	}
	return strings.Join(parts, "/")
}

// reserve returns a safe name that is still free in a folder.
func (z zipPaths) reserve(parent int, name string) string {
	if name = escapeName(name); len(name) > maxFileName {
		name = addNumber(name, 1)
	}
	wanted := childName{parent, foldName(name)}
	if z.taken[wanted]++; z.taken[wanted] == 1 {
		return name
	}
	for ; ; z.taken[wanted]++ {
		numbered := addNumber(name, z.taken[wanted])
		if key := (childName{parent, foldName(numbered)}); z.taken[key] == 0 {
			z.taken[key] = 1
			return numbered
		}
		// Long names can become equal when they are shortened. Skipping ahead keeps the search from being quadratic.
		z.taken[wanted] = max(z.taken[wanted], z.count())
	}
}

func escapeName(name string) string {
	name = unsafeInName.ReplaceAllStringFunc(name, percentEncode)
	switch {
	case strings.Trim(foldName(name), ".") == "": // macOS ignores some invisible characters
		return cmp.Or(percentEncode(name), "_")
	case filename.IsDevice(name):
		return "_" + name
	case filename.IsShortAlias(name):
		return strings.ReplaceAll(name, "~", percentEncode("~"))
	}
	return name
}

func percentEncode(text string) string {
	var encoded []byte
	for _, b := range []byte(text) {
		encoded = fmt.Appendf(encoded, "%%%02X", b)
	}
	return string(encoded)
}

// addNumber turns a.txt into "a (2).txt", and shortens the result to maxFileName.
func addNumber(name string, n int) string {
	extension := path.Ext(name)
	if len(extension) > maxExtension || extension == name {
		extension = ""
	}
	stem, end := strings.TrimSuffix(name, extension), fmt.Sprintf(" (%d)%s", n, extension)
	return strings.ToValidUTF8(stem[:min(len(stem), maxFileName-len(end))], "") + end
}

// foldName returns the same text for names that differ only in case, Unicode normalization or invisible characters.
func foldName(name string) string {
	return filename.Fold(strings.Map(func(r rune) rune {
		if unicode.Is(unicode.Cf, r) {
			return -1
		}
		return r
	}, name))
}
