package miniofolder

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func expect(t testing.TB, err, kind error) {
	t.Helper()
	if !errors.Is(err, kind) {
		t.Fatalf("the error is %v, want %v", err, kind)
	}
}

func same(t *testing.T, want, got any, options ...cmp.Option) {
	t.Helper()
	if diff := cmp.Diff(want, got, options...); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

func open(t testing.TB, folders ...string) *Store {
	t.Helper()
	s, err := Open(t.Context(), Config{Folders: folders, KMSKey: miniotest.KMSKey})
	expect(t, err, nil)
	return s
}

// read also checks that a failed read withholds the end, and that a good one has the listed size.
func read(t *testing.T, s *Store, v Version) ([]byte, error) {
	r, err := s.Read(t.Context(), v)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	content, err := io.ReadAll(r)
	if (err == nil) != (int64(len(content)) == v.Size) {
		t.Errorf("%s: %d of %d bytes came with the error %v", v.Name, len(content), v.Size, err)
	}
	return content, err
}

// observe returns what miniotest.Observe would, and the errors by bucket and name.
func observe(t *testing.T, s *Store) (seen []miniotest.Seen, failed map[string]error) {
	failed = map[string]error{}
	for _, bucket := range must(s.Buckets(t.Context())) {
		for o, err := range s.Objects(t.Context(), bucket, "") {
			expect(t, err, nil)
			if o.Err != nil {
				failed[bucket+"/"+o.Name] = o.Err
			}
			for i, v := range o.Versions {
				one := miniotest.Seen{
					Bucket: v.Bucket, Name: v.Name, ID: v.ID, Modified: miniotest.TruncateTime(v.Name, v.Modified), Marker: v.Marker,
					Latest: i == len(o.Versions)-1, Size: v.Size, ETag: v.ETag, Tags: must(url.ParseQuery(v.Tags)).Encode(), Header: v.Header,
				}
				if !v.Marker {
					content, err := read(t, s, v)
					if err != nil {
						failed[bucket+"/"+o.Name] = err
					}
					if err == nil && !v.Verified {
						t.Errorf("%s was not verified", v.Name)
					}
					one.SHA256 = fmt.Sprintf("%x", sha256.Sum256(content))
				}
				seen = append(seen, one)
			}
		}
	}
	return seen, failed
}

// compareReadable checks that every object is either right or has an error, and returns the errors.
func compareReadable(t *testing.T, s *Store, want []miniotest.Seen) map[string]error {
	t.Helper()
	got, failed := observe(t, s)
	same(t, want, got, cmpopts.IgnoreSliceElements(func(v miniotest.Seen) bool { return failed[v.Bucket+"/"+v.Name] != nil }))
	return failed
}

func compareAll(t *testing.T, s *Store, want []miniotest.Seen) {
	t.Helper()
	for name, err := range compareReadable(t, s, want) {
		t.Errorf("%s: %v", name, err)
	}
}

func compareIdentities(t *testing.T, s *Store, archive []byte) {
	t.Helper()
	export := must(zip.NewReader(bytes.NewReader(archive), int64(len(archive))))
	files := must(s.Identities(t.Context()))
	same(t, len(identityKinds), len(files))
	for name, text := range files {
		var want, got map[string]any
		expect(t, json.Unmarshal(must(fs.ReadFile(export, "iam-assets/"+name)), &want), nil)
		expect(t, json.Unmarshal(text, &got), nil)
		for key, entry := range want {
			if name == "svcaccts.json" && entry.(map[string]any)["claims"] == nil {
				got[key].(map[string]any)["claims"] = nil // The export of 2023 has none.
			}
		}
		same(t, want, got, cmpopts.SortSlices(func(x, y any) bool { return fmt.Sprint(x) < fmt.Sprint(y) }),
			cmpopts.IgnoreMapEntries(func(key string, value any) bool {
				return key == "sessionPolicy-extracted" || value == "" || value == "1970-01-01T00:00:00Z"
			}))
	}
}

func checkSettings(t *testing.T, s *Store) {
	t.Helper()
	of := func(bucket string) Settings { return must(s.Settings(t.Context(), bucket)) }
	plain := of("plain")
	for want, document := range map[string][]byte{
		"plain/public/*": plain.Policy, "scratch/": plain.Lifecycle, "storage": plain.Tagging, "10737418240": of("versioned").Quota,
		"Enabled": of("versioned").Versioning, "Suspended": of("suspended").Versioning, "<Years>50<": of("locked").ObjectLock,
	} {
		if !bytes.Contains(document, []byte(want)) {
			t.Errorf("%q lacks %q", document, want)
		}
	}
	if plain.Versioning != nil || plain.ObjectLock != nil || plain.Created.Year() < 2025 {
		t.Errorf("the settings of plain are %q", plain)
	}
}

func snapshot(t *testing.T, folders ...string) map[string]fs.FileInfo {
	infos := map[string]fs.FileInfo{}
	for _, folder := range folders {
		expect(t, filepath.Walk(folder, func(path string, info fs.FileInfo, err error) error {
			infos[path] = info
			return err
		}), nil)
	}
	return infos
}

func names(t *testing.T, s *Store, bucket, prefix string) (list []string) {
	for o, err := range s.Objects(t.Context(), bucket, prefix) {
		expect(t, err, nil)
		list = append(list, o.Name)
	}
	return list
}

func TestFixturesReadAsMinIOServedThem(t *testing.T) {
	for _, name := range []string{"one-drive", "four-drives", "two-pools"} {
		t.Run(name, func(t *testing.T) {
			folders, seen := miniotest.Unpack(t, name)
			slices.Reverse(folders)
			expect(t, os.Mkdir(filepath.Join(folders[0], "_ashlar"), 0o700), nil)
			before := snapshot(t, folders...)
			s := open(t, folders...)
			same(t, []string{"locked", "plain", "suspended", "versioned"}, must(s.Buckets(t.Context())))
			compareAll(t, s, seen)
			checkSettings(t, s)
			same(t, "on", must(s.ServerConfig(t.Context()))["api"][DefaultTarget]["root_access"])
			same(t, 1, s.CountUploads(t.Context()))
			compareIdentities(t, s, must(os.ReadFile(filepath.Join(folders[0], "..", miniotest.IdentitiesFile))))
			same(t, before, snapshot(t, folders...), cmp.Comparer(func(x, y fs.FileInfo) bool { return x.ModTime().Equal(y.ModTime()) }))

			for _, v := range seen {
				for _, path := range must(s.Object(t.Context(), v.Bucket, v.Name)).Files() {
					delete(before, path)
				}
			}
			for path, info := range before {
				if !info.IsDir() && !strings.Contains(path, systemFolder) {
					t.Errorf("%s belongs to no object", path)
				}
			}
		})
	}
}

func TestPrefixesAndLookups(t *testing.T) {
	folders, _ := miniotest.Unpack(t, "one-drive")
	s := open(t, folders...)
	same(t, []string{"outer", "outer-1", "outer/inner", "outer/x/y"}, names(t, s, "plain", "out"))
	all := names(t, s, "plain", "")
	for _, prefix := range []string{"d", "dir", "dir/", "dir/a", "dir_", "outer/x", "odd/xl.meta", "/", "../", "z"} {
		want := slices.DeleteFunc(slices.Clone(all), func(name string) bool { return !strings.HasPrefix(name, prefix) })
		same(t, want, names(t, s, "plain", prefix), cmpopts.EquateEmpty())
	}
	for _, name := range []string{"", "/", "dir", "odd", "dir//a", "../locked/held", "empty/", "empty/xl.meta", "a\x00", strings.Repeat("a", 300)} {
		_, err := s.Object(t.Context(), "plain", name)
		expect(t, err, ErrNotFound)
	}
	_, err := s.Settings(t.Context(), "absent")
	expect(t, err, ErrNotFound)
	same(t, []Part{{Number: 1, Size: 5 << 20}, {Number: 3, Size: 777}}, must(s.Object(t.Context(), "plain", "parts.txt")).Versions[0].Parts)
	for range s.Objects(t.Context(), "plain", "outer/") {
		break
	}
}
