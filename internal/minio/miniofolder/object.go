package miniofolder

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// folderSuffix replaces the final slash of a name on disk.
const folderSuffix = "__XLDIR__"

// Object is a name with its versions.
type Object struct {
	Name string
	// Versions has the oldest first. The last one is current.
	Versions []Version
	// Err means that the versions are unknown. Versions is then empty.
	Err error
	// Outvoted means that a minority of the drives, or another pool, has other versions, which MinIO does not show either.
	// If there are only such versions, Objects lists the name with neither Versions nor Err.
	Outvoted bool
	// Removed has the versions that After has taken out of Versions.
	Removed []Version

	metaFiles []string
}

// Version is an object version or a delete marker, as MinIO's clients saw it.
type Version struct {
	Bucket, Name string
	// ID is "null" or a UUID.
	ID       string
	Modified time.Time
	Marker   bool
	Size     int64
	// ETag has no quotes. It is empty for a file that was put into a store of FS mode by hand.
	ETag string
	// Verified means that Read checks the content, by its ETag or by its authenticated encryption.
	Verified bool
	// Header has the headers of a GET, without those that the other fields cover.
	Header http.Header
	// Tags is a query string.
	Tags string
	// Parts is nil unless the version was a multipart upload.
	Parts []Part
	// Err says why the content cannot be read, if the metadata shows that already.
	Err error

	stored *stored
}

// Part is one part of a multipart upload.
type Part struct {
	Number int
	Size   int64
	// Header has the part's checksum, or is nil.
	Header http.Header
}

// stored says where the content of a version is, and how it is decoded.
type stored struct {
	record
	drives set
	// path leads from a drive to the object's folder, or in FS mode to its file.
	path string
	isFS bool
	// inlines has the place of the inline data in each drive's xl.meta.
	inlines []span

	compressed, multipart bool
	objectKey             []byte
	// digest is the MD5 in the ETag, or nil if the ETag cannot be checked.
	digest []byte
}

func (s *stored) partPath(d drive, p storedPart) string {
	if s.isFS {
		return filepath.Join(d.folder, s.path)
	}
	return filepath.Join(d.folder, s.path, s.dataFolder, fmt.Sprint("part.", p.Number))
}

// Exists reports whether MinIO's clients have, or may have, seen the object.
func (o Object) Exists() bool { return o.Err != nil || len(o.Versions) > 0 }

// Files returns the files that hold the object on all drives: first the content of all versions, then the metadata.
func (o Object) Files() (paths []string) {
	for _, v := range slices.Concat(o.Versions, o.Removed) {
		for _, d := range v.stored.drives {
			for _, p := range v.stored.parts {
				if d.folder != "" {
					paths = append(paths, v.stored.partPath(d, p))
				}
			}
		}
	}
	slices.Sort(paths)
	return slices.DeleteFunc(append(slices.Compact(paths), o.metaFiles...), func(path string) bool { return !isFile(path) })
}

// Object returns what Objects lists for one name, or ErrNotFound.
func (s *Store) Object(ctx context.Context, bucket, name string) (Object, error) {
	if err := ctx.Err(); err != nil {
		return Object{}, err
	}
	isOfMarker := !s.layout.FS && strings.HasSuffix(name, folderSuffix)
	if !isBucketName(bucket) || !isPlainPath(bucket+"/"+strings.TrimSuffix(name, "/")) || isOfMarker {
		return Object{}, ErrNotFound
	}
	o := s.lookUp(bucket, name, s.sets, false)
	if errors.Is(o.Err, errGone) {
		return Object{}, o.Err
	}
	if !o.Exists() {
		return Object{}, cmp.Or(s.checkParents(bucket+"/"+name), ErrNotFound)
	}
	return o, nil
}

// checkParents fails if a broken link hides path, so that its object is not taken for deleted.
func (s *Store) checkParents(path string) error {
	for _, drive := range s.layout.Folders {
		for parent := filepath.Dir(path); parent != "."; parent = filepath.Dir(parent) {
			if err := checkLink(filepath.Join(drive, parent)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *Store) lookUp(bucket, name string, sets []set, isBrief bool) Object {
	if s.layout.FS {
		return s.lookUpFile(bucket, name)
	}
	path := bucket + "/" + name
	if stem, isFolder := strings.CutSuffix(path, "/"); isFolder {
		path = stem + folderSuffix
	}
	o := Object{Name: name}
	var accepted []*candidate
	for _, drives := range sets {
		b := collectVotes(drives, path, isBrief)
		winners, err := b.decide()
		accepted = append(accepted, winners...)
		o.Err = cmp.Or(o.Err, err)
		o.Outvoted = o.Outvoted || len(winners) < len(b.candidates)
		o.metaFiles = append(o.metaFiles, b.files...)
	}
	if o.Err != nil {
		return o
	}
	// Two pools can have the same id, as after an interrupted rebalancing. The newest counts.
	slices.SortStableFunc(accepted, func(x, y *candidate) int { return cmp.Or(cmp.Compare(y.modified, x.modified), y.votes-x.votes) })
	shown := map[string]*candidate{}
	for _, c := range accepted {
		if newest := shown[c.id]; newest != nil {
			o.Outvoted = o.Outvoted || c.modified != newest.modified
			continue
		}
		shown[c.id] = c
		v := s.describe(bucket, name, &c.stored)
		v.Err = cmp.Or(v.Err, c.err)
		o.Versions = append(o.Versions, v)
	}
	slices.Reverse(o.Versions)
	return o
}
