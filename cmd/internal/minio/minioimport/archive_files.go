package minioimport

import (
	"archive/zip"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"

	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// maxArchiveSize bounds an archive, both packed and unpacked.
	maxArchiveSize = 128 << 20
	// maxArchiveFiles limits the files and folders in a MinIO export archive. MinIO writes seven.
	maxArchiveFiles = 1000
	// maxZipIndexSize bounds what is read to list a zip file. Its index is held in memory before it can be counted.
	maxZipIndexSize = 1 << 20

	howToExport = "`mc admin cluster iam export ALIAS` writes the archive"
)

// file is a file in a zip file or a folder. Its path has slashes.
type file struct {
	path string
	size uint64
	open func() (io.ReadCloser, error)
}

// Open reads the archive in a zip file, or in the folder that it was unpacked to. The error is InvalidArgument, NotFound or
// TooLarge, and shows no secret.
func Open(name string) (*Archive, error) {
	info, err := os.Stat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, protocol.Errorf(protocol.NotFound, "there is no file %s; %s", protocol.Quote(name), howToExport)
	case err != nil:
		return nil, protocol.Errorf(protocol.InvalidArgument, "%w", err)
	case info.IsDir():
		files, err := listFolder(os.DirFS(name))
		if err != nil {
			return nil, err
		}
		return readFiles(files)
	case info.Size() > maxArchiveSize:
		return nil, errTooLarge()
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "%w", err)
	}
	defer f.Close()
	return Read(f)
}

// Read is Open for the bytes of a zip file.
func Read(r io.Reader) (*Archive, error) {
	packed, err := io.ReadAll(io.LimitReader(r, maxArchiveSize+1))
	switch {
	case err != nil:
		return nil, protocol.Errorf(protocol.InvalidArgument, "reading the archive: %w", err)
	case len(packed) > maxArchiveSize:
		return nil, errTooLarge()
	}
	files, err := listZip(packed)
	if err != nil {
		return nil, err
	}
	return readFiles(files)
}

func errTooLarge() error {
	return protocol.Errorf(protocol.TooLarge, "the archive has more than %s, packed or unpacked; check that it is the right file, or remove entries from it",
		text.Size(uint64(maxArchiveSize)))
}

func errTooManyFiles() error {
	return protocol.Errorf(protocol.TooLarge, "the archive has more than %d files; name MinIO's zip file, or its folder iam-assets", maxArchiveFiles)
}

// boundedReader fails once more than left bytes were read.
type boundedReader struct {
	io.ReaderAt
	left int
}

func (r *boundedReader) ReadAt(p []byte, at int64) (int, error) {
	if r.left -= len(p); r.left < 0 {
		return 0, errTooManyFiles()
	}
	return r.ReaderAt.ReadAt(p, at)
}

func listZip(packed []byte) (files []file, err error) {
	source := &boundedReader{bytes.NewReader(packed), maxZipIndexSize}
	z, err := zip.NewReader(source, int64(len(packed)))
	switch {
	case source.left < 0 || err == nil && len(z.File) > maxArchiveFiles:
		return nil, errTooManyFiles()
	case err != nil && bytes.HasPrefix(packed, []byte("PK")):
		return nil, protocol.Errorf(protocol.InvalidArgument, "the zip file is truncated or damaged; copy or export it again")
	case err != nil:
		return nil, protocol.Errorf(protocol.InvalidArgument,
			"the archive is not a zip file; name the zip file, or the folder that has all its files; %s", howToExport)
	}
	source.left = 2 * maxArchiveSize
	for _, f := range z.File {
		const encrypted = 1
		if f.Flags&encrypted != 0 {
			return nil, protocol.Errorf(protocol.InvalidArgument, "the zip file has a password; unpack it, and name the folder")
		}
		if name := path.Clean(strings.ReplaceAll(f.Name, `\`, "/")); !f.FileInfo().IsDir() && !isLitter(path.Base(name)) {
			files = append(files, file{name, f.UncompressedSize64, f.Open})
		}
	}
	return files, nil
}

// isLitter reports whether name is a metadata file or folder of the kind that macOS and Kubernetes add, which should be
// ignored.
func isLitter(name string) bool { return strings.HasPrefix(name, ".") || name == "__MACOSX" }

func listFolder(folder fs.FS) (files []file, err error) {
	seen := 0
	err = fs.WalkDir(folder, ".", func(name string, entry fs.DirEntry, err error) error {
		switch seen++; {
		case err != nil:
			return protocol.Errorf(protocol.InvalidArgument, "%w", err)
		case seen > maxArchiveFiles:
			return errTooManyFiles()
		case name != "." && isLitter(entry.Name()) && entry.IsDir():
			return fs.SkipDir
		}
		if info, err := fs.Stat(folder, name); err == nil && info.Mode().IsRegular() && !isLitter(entry.Name()) {
			files = append(files, file{name, uint64(info.Size()), func() (io.ReadCloser, error) { return folder.Open(name) }})
		}
		return nil
	})
	return files, err
}

// findExport returns the JSON files of the one folder that has the users, by their names.
func findExport(files []file) (map[string]file, error) {
	var folders []string
	inner := ""
	for _, f := range files {
		if strings.EqualFold(path.Base(f.path), usersFile) {
			folders = append(folders, path.Dir(f.path))
		} else if strings.EqualFold(path.Ext(f.path), ".zip") {
			inner = f.path
		}
	}
	switch {
	case len(folders) > 1:
		return nil, protocol.Errorf(protocol.InvalidArgument, "the archive has %s twice, in %s and in %s; name one export",
			usersFile, quote(folders[0]), quote(folders[1]))
	case folders == nil && inner != "":
		return nil, protocol.Errorf(protocol.InvalidArgument, "the archive has no %s, but the zip file %s; take that out, and name it", usersFile, quote(inner))
	case folders == nil:
		return nil, protocol.Errorf(protocol.InvalidArgument, "the archive has no %s, so it is not an IAM export; %s", usersFile, howToExport)
	}
	export, total := map[string]file{}, uint64(0)
	for _, f := range files {
		name := strings.ToLower(path.Base(f.path))
		if path.Dir(f.path) != folders[0] || path.Ext(name) != ".json" {
			continue
		}
		if _, twice := export[name]; twice {
			return nil, protocol.Errorf(protocol.InvalidArgument, "the archive has %s twice; export it again", quote(name))
		}
		if total += min(f.size, maxArchiveSize+1); total > maxArchiveSize {
			return nil, errTooLarge()
		}
		export[name] = f
	}
	return export, nil
}

func (f file) read() ([]byte, error) {
	r, err := f.open()
	var content []byte
	if err == nil {
		defer r.Close()
		content, err = io.ReadAll(io.LimitReader(r, int64(f.size)+1))
	}
	if err != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "%s in the archive cannot be read: %w; copy or export the archive again", quote(f.path), err)
	}
	return content, nil
}

// quote truncates and quotes a string from the archive for use in a message.
func quote(name string) string { return protocol.Quote(clip(name)) }

func clip(name string) string {
	const most = 200
	if len(name) <= most {
		return name
	}
	return strings.ToValidUTF8(name[:most], "") + "..."
}
