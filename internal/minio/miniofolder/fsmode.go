package miniofolder

import (
	"cmp"
	"crypto/md5"
	"encoding/json"
	"fmt"
	"mime"
	"os"
	"path/filepath"
	"strings"

	"github.com/ashlar/ashlar/internal/s3/website"
)

// lookUpFile is lookUp for FS mode, where an object is a file and a folder marker is an empty folder.
func (s *Store) lookUpFile(bucket, name string) Object {
	o := Object{Name: name}
	root := s.layout.Folders[0]
	path := filepath.Join(root, bucket, name)
	info, err := os.Stat(path)
	switch {
	case err != nil && s.sets[0][0].isGone():
		return Object{Name: name, Err: errGone}
	case isAbsent(err):
		return Object{Name: name, Err: checkLink(path)}
	case err != nil:
		return Object{Name: name, Err: asFailure(err)}
	}
	var r record
	switch isMarker := strings.HasSuffix(name, "/"); {
	case isMarker && info.IsDir():
		for range readFolder(path) {
			return o
		}
		r.user = map[string]string{"etag": fmt.Sprintf("%x", md5.Sum(nil))}
	case !isMarker && info.Mode().IsRegular():
		o.metaFiles = []string{filepath.Join(root, systemFolder, "buckets", bucket, name, "fs.json")}
		text, err := readDocument(o.metaFiles[0])
		if err == nil && len(text) == 0 {
			err = errMalformed // It may have said that the file is compressed or encrypted.
		} else if err == nil || isAbsent(err) {
			r, err = parseFSMeta(text, info.Size())
		}
		if err != nil {
			o.Err = asFailure(err)
			return o
		}
	default:
		return o
	}
	r.id = nullID
	r.modified = info.ModTime().UnixNano()
	v := s.describe(bucket, name, &stored{record: r, drives: s.sets[0], path: bucket + "/" + name, isFS: true})
	guessed, _, _ := strings.Cut(cmp.Or(mime.TypeByExtension(filepath.Ext(name)), website.AssetType(name)), ";")
	v.Header.Set("Content-Type", cmp.Or(r.user["content-type"], guessed, "application/octet-stream"))
	o.Versions = []Version{v}
	return o
}

// parseFSMeta reads the fs.json of a file with size bytes. A file that was put there by hand has none.
func parseFSMeta(text []byte, size int64) (record, error) {
	var meta struct {
		Version string
		Meta    map[string]string
		Parts   []storedPart
	}
	switch {
	case len(text) == 0:
	case json.Unmarshal(text, &meta) != nil:
		return record{}, errMalformed
	case !strings.HasPrefix(meta.Version, "1.0."):
		return record{}, unknownFormat("format %.20q of fs.json", meta.Version)
	}
	r := record{user: map[string]string{}, system: map[string]string{}, parts: meta.Parts}
	r.setMetadata(meta.Meta)
	if len(r.parts) == 0 {
		r.parts = []storedPart{{1, size, size}}
	}
	if !partsFit(r.parts, size) {
		return record{}, damaged("the file has %d bytes, which is not the sum of its parts", size)
	}
	return r, nil
}
