package export

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/export/target"
	"github.com/ashlar/ashlar/protocol"
)

// examples returns a manifest, and a line each of a catalog, a run and a journal, with all fields set.
func examples() [][]byte {
	date, version := time.UnixMilli(1700000000123).UTC(), protocol.Version{Generation: 1, Counter: 42}
	r := &Reader{manifest: manifest{ID: "00112233", Cluster: "aabb", PortableNames: true, Recipients: []string{"age1"}}}
	e := Entry{
		Bucket: "photos", Name: "a&b/é", From: 1, Until: 3, VersionID: "v1.42", LogVersion: version, Latest: true, Modified: date, Size: 1,
		ETag: "etag", Digest: protocol.HashOf([]byte("x")), ContentType: "text/plain", Metadata: map[string]string{"k": "v"},
		Tags: client.Tags{"t": "u"}, ACL: client.ACL{{Grantee: "bob", Permission: protocol.PermissionRead}}, Owner: "alice",
		Lock: client.Lock{Mode: client.Compliance, Until: date, LegalHold: true}, PartTable: []byte{1},
		Stored: Stored{Path: "photos/a&b/é", SHA256: checksum([]byte("x")), Unreadable: "why", Lost: true},
	}
	e.File = r.fileOf(e)
	ref := r.refTo(runsFolder, nil)
	r.manifest.Runs = runList{{
		Number: 1, Time: date, Finished: date, ElapsedMs: 5, LogVersion: version, EncryptionRequired: true, Problems: 1, Buckets: ref, Identities: &ref,
		Chosen: []string{"photos"},
	}}
	r.manifest.Catalogs = map[string]catalog{"photos": {Run: 1, Time: date, Pages: []page{{r.refTo(catalogFolder+"/photos", nil), e.Name}}}}
	marker := Entry{Bucket: "photos", Name: "b", From: 1, VersionID: "null", LogVersion: version, DeleteMarker: true, Modified: date}
	bucket := Bucket{Name: "photos", Run: 1, At: version, Time: date, Versions: 2, Bytes: 1, Incomplete: 1, Inexact: true, Settings: []byte(`{}`)}
	lines := bytes.NewBuffer(wrapManifest(must(json.Marshal(r.manifest))))
	r.encrypted = true
	for _, v := range []any{e, marker, bucket, recordOf(e), r.fileOf(e)} {
		check(appendLine(lines, v))
	}
	return slices.Collect(bytes.Lines(lines.Bytes()))
}

func TestGoldenBytes(t *testing.T) {
	if got := slices.Concat(examples()...); !bytes.Equal(got, must(os.ReadFile("testdata/format1.jsonl"))) {
		t.Errorf("the format has changed, and needs a new number:\n%s", got)
	}
}

func TestEveryBitOfTheManifestIsChecked(t *testing.T) {
	data := examples()[0]
	must(parseManifest(data))
	for bit := range 8 * len(data) {
		data[bit/8] ^= 1 << (bit % 8)
		if _, err := parseManifest(data); err == nil {
			t.Fatalf("accepted %s", data)
		}
		data[bit/8] ^= 1 << (bit % 8)
	}
	if _, err := parseManifest([]byte(`{"format":2,"sha256":[]}`)); !errors.Is(err, errNewerFormat) {
		t.Errorf("a newer format: %v", err)
	}
}

func TestPages(t *testing.T) {
	folder := must(target.OpenFolder(t.TempDir()))
	defer folder.Close()
	w := &writer{Reader: newReader(folder, nil)}
	write := func(first int) []page {
		out := catalogWriter{check: catalogChecker("photos"), store: func(data []byte) (Ref, error) {
			ref := w.refTo(catalogFolder, data)
			return ref, w.putMetadata(t.Context(), ref.File, data, false)
		}}
		for i := first; i < 10_000; i++ {
			check(out.add(Entry{Bucket: "photos", Name: fmt.Sprintf("%04d", i), From: 1, DeleteMarker: true}))
		}
		check(out.flush())
		return out.pages
	}
	pages := write(0)
	if len(pages) < 3 || !slices.Equal(pages[1:], write(1)[1:]) {
		t.Fatalf("a change in the first of %d pages must leave the others alone", len(pages))
	}
	w.manifest.Catalogs = map[string]catalog{"photos": {Pages: pages}}
	check(folder.Remove(t.Context(), pages[0].File))
	for prefix, want := range map[string]string{"": "1 9999", pages[1].Last: "0 " + pages[1].Last} {
		failures, last := 0, ""
		for e, err := range w.Versions(t.Context(), Run{Number: 1}, "photos", prefix) {
			if last = e.Name; err != nil {
				failures++
			}
		}
		if got := fmt.Sprint(failures, " ", last); got != want {
			t.Errorf("prefix %q: the errors and the last name are %s, want %s", prefix, got, want)
		}
	}
}

func FuzzCatalog(f *testing.F) {
	lines := examples()
	var file manifestFile
	check(json.Unmarshal(lines[0], &file))
	for _, seed := range append(lines, file.Export, slices.Concat(lines[1:3]...), bytes.ReplaceAll(lines[1], []byte("a&b"), []byte("../.."))) {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var paths []string
		for e, err := range parseLines(data, catalogChecker("photos")) {
			var line bytes.Buffer
			if err != nil {
				break
			}
			if paths = append(paths, e.Path, e.File); appendLine(&line, e) != nil {
				continue // Go parses some time zones that it does not print.
			}
			for again, err := range parseLines(line.Bytes(), catalogChecker("photos")) {
				if err != nil || again.key() != e.key() || again.Stored != e.Stored {
					t.Fatalf("%s does not parse to the same entry: %v", &line, err)
				}
			}
		}
		for r, err := range parseLines(data, record.check) {
			if err == nil {
				paths = append(paths, r.Path)
			}
		}
		for _, text := range [][]byte{data, wrapManifest(data)} {
			if m, err := parseManifest(text); err == nil {
				for file := range m.files() {
					paths = append(paths, file)
				}
			}
		}
		if slices.ContainsFunc(paths, func(p string) bool { return p != "" && !filepath.IsLocal(p) }) {
			t.Fatalf("one of %q leaves the target", paths)
		}
	})
}
