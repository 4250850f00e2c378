package miniofolder

import (
	"bytes"
	"crypto/md5"
	"encoding/binary"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/klauspost/compress/s2"
	"github.com/minio/highwayhash"

	"github.com/ashlar/ashlar/internal/minio/minioseal"
)

// These tests build their files, because no release that writes them can be installed.

const (
	singleFormat = `{"version":"1","format":"xl-single","id":"d","xl":{"version":"3","this":"a","sets":[["a"]]}}`
	fsFormat     = `{"version":"1","format":"fs","id":"d","fs":{"version":"2"}}`
)

// makeDrive returns a drive with the empty bucket "files".
func makeDrive(t testing.TB, format string) string {
	folder := t.TempDir()
	write(t, formatPath(folder), "", []byte(format))
	expect(t, os.Mkdir(filepath.Join(folder, "files"), 0o700), nil)
	return folder
}

func pack(values ...any) []byte {
	var packed bytes.Buffer
	for _, value := range values {
		codec.NewEncoder(&packed, &codec.MsgpackHandle{WriteExt: true}).MustEncode(value)
	}
	return packed.Bytes()
}

func compress(t *testing.T, content []byte) []byte {
	var packed bytes.Buffer
	w := s2.NewWriter(&packed)
	must(w.Write(content))
	expect(t, w.Close(), nil)
	return packed.Bytes()
}

func frame(shard []byte) []byte {
	sum := highwayhash.Sum(shard, []byte(frameKey))
	return append(sum[:], shard...)
}

func oldMetadata(stored []byte, changes fields) []byte {
	object := fields{
		"ID": make([]byte, 16), "DDir": bytes.Repeat([]byte{0x11}, 16), "MTime": 1, "EcAlgo": 1, "CSumAlgo": 1, "EcM": 1, "EcN": 0, "EcBSize": 10 << 20,
		"EcDist": []int{1}, "PartNums": []int{1}, "PartSizes": []int{len(stored)}, "Size": len(stored),
		"MetaUsr": fields{"etag": fmt.Sprintf("%x", md5.Sum(stored))},
	}
	maps.Copy(object, changes)
	return pack(fields{"Versions": []fields{{"Type": 1, "V2Obj": object}}})
}

func metaFileOf(minor byte, metadata, rest []byte) []byte {
	return slices.Concat([]byte{'X', 'L', '2', ' ', 1, 0, minor, 0}, pack(metadata),
		binary.BigEndian.AppendUint32([]byte{0xce}, uint32(xxhash.Sum64(metadata))), rest)
}

func TestOldAndUnknownMetadata(t *testing.T) {
	content := bytes.Repeat([]byte("new "), 100)
	packed := compress(t, content)
	inline := func(stored []byte) []byte { return pack(1, fields{nullID: frame(stored)}) }
	with := func(changes fields) []byte { return metaFileOf(2, oldMetadata(content, changes), inline(content)) }
	compression := fields{"MetaSys": fields{"X-Minio-Internal-compression": "klauspost/compress/s2", "X-Minio-Internal-actual-size": "400"}}
	folder := makeDrive(t, singleFormat)
	s := open(t, folder)
	for name, c := range map[string]struct {
		meta, part []byte
		want       error
	}{
		"1.0":                {meta: append([]byte("XL2 1   "), oldMetadata(content, nil)...), part: content},
		"1.1":                {meta: slices.Concat([]byte("XL2 \x01\x00\x01\x00"), pack(oldMetadata(content, nil)), inline(content))},
		"1.2":                {meta: with(nil)},
		"stale inline data":  {meta: metaFileOf(2, oldMetadata(content, nil), inline(bytes.ToUpper(content))), part: content},
		"only stale data":    {meta: metaFileOf(2, oldMetadata(content, nil), inline(bytes.ToUpper(content))), want: ErrDamaged},
		"ETag of compressed": {meta: metaFileOf(2, oldMetadata(packed, compression), inline(packed))},
		"1.4":                {meta: metaFileOf(4, nil, nil), want: ErrFormat},
		"newer versions":     {meta: metaFileOf(3, pack(3, 4, 0), nil), want: ErrFormat},
		"converted xl.json":  {meta: metaFileOf(2, pack(fields{"Versions": []fields{{"Type": 3}}}), nil), want: ErrFormat},
		"other code":         {meta: with(fields{"EcAlgo": 2}), want: ErrFormat},
		"other compression":  {meta: with(fields{"MetaSys": fields{internalPrefix + "compression": "minlz"}}), want: ErrFormat},
		"other key":          {meta: with(fields{"MetaSys": fields{internalPrefix + "new": ""}}), want: ErrFormat},
		"tiered":             {meta: with(fields{"MetaSys": fields{internalPrefix + "transition-status": "complete"}}), want: ErrTiered},
		"huge block":         {meta: with(fields{"EcBSize": int64(1) << 40}), want: ErrDamaged},
		"other set":          {meta: with(fields{"EcN": 1, "EcDist": []int{2, 1}}), want: ErrDamaged},
		"deep":               {meta: metaFileOf(2, bytes.Repeat([]byte{0x91}, 1000), nil), want: ErrDamaged},
		"many values":        {meta: metaFileOf(2, append([]byte("\xdd\xff\xff\xff\xff"), make([]byte, maxValues)...), nil), want: ErrTooLarge},
	} {
		t.Run(name, func(t *testing.T) {
			write(t, folder, "files/"+name+"/xl.meta", c.meta)
			if c.part != nil {
				write(t, folder, "files/"+name+"/11111111-1111-1111-1111-111111111111/part.1", frame(c.part))
			}
			got, err := get(t, s, "files", name)
			expect(t, err, c.want)
			if err == nil {
				same(t, content, got)
			}
			if name == "only stale data" {
				for offset := range int64(2) {
					_, err := s.ReadFrom(t.Context(), must(s.Object(t.Context(), "files", name)).Versions[0], offset)
					expect(t, err, ErrDamaged)
				}
			}
		})
	}
	write(t, folder, "legacy/a/xl.json", []byte("{}"))
	expect(t, listingError(t, s, "legacy"), ErrFormat)
}

func TestFSMode(t *testing.T) {
	folder := makeDrive(t, fsFormat)
	content := bytes.Repeat([]byte("text "), 100)
	packed := compress(t, content)
	sum := md5.Sum(packed)
	write(t, folder, "files/a/parts", slices.Concat(packed, packed))
	write(t, folder, systemFolder+"/buckets/files/a/parts/fs.json", fmt.Appendf(nil, `{"version":"1.0.2","meta":{"etag":"%x-2","X-Amz-Tagging":"a=1",
		"X-Minio-Internal-compression":"klauspost/compress/s2","X-Minio-Internal-actual-size":"1000"},
		"parts":[{"number":1,"size":%d,"actualSize":500},{"number":2,"size":%[2]d,"actualSize":500}]}`, md5.Sum(slices.Concat(sum[:], sum[:])), len(packed)))
	write(t, folder, "files/a.png", content)
	write(t, folder, "files/changed", content)
	write(t, folder, systemFolder+"/buckets/files/changed/fs.json", fmt.Appendf(nil, `{"version":"1.0.2","meta":{"etag":"%x"}}`, sum))
	write(t, folder, systemFolder+"/buckets/files/policy.json", []byte("{}"))
	expect(t, os.Mkdir(filepath.Join(folder, "files/a/empty"), 0o700), nil)

	s := open(t, folder)
	same(t, []string{"a.png", "a/empty/", "a/parts", "changed"}, names(t, s, "files", ""))
	same(t, slices.Concat(content, content), must(get(t, s, "files", "a/parts")))
	same(t, content, must(get(t, s, "files", "a.png")))
	same(t, []byte{}, must(get(t, s, "files", "a/empty/")))
	_, err := get(t, s, "files", "changed")
	expect(t, err, ErrDamaged)
	byHand, parts := must(s.Object(t.Context(), "files", "a.png")).Versions[0], must(s.Object(t.Context(), "files", "a/parts"))
	same(t, []any{"image/png", false}, []any{byHand.Header.Get("Content-Type"), byHand.Verified})
	same(t, []any{"a=1", true, 2}, []any{parts.Versions[0].Tags, parts.Versions[0].Verified, len(parts.Files())})
	same(t, "{}", string(must(s.Settings(t.Context(), "files")).Policy))

	for name, counts := range map[string]bool{"a/parts": false, "a.png": true} {
		before := must(s.Fingerprint(t.Context()))
		expect(t, os.Chtimes(filepath.Join(folder, "files", name), time.Time{}, time.Unix(1e9, 0)), nil)
		same(t, counts, before != must(s.Fingerprint(t.Context())))
	}

	write(t, folder, systemFolder+"/buckets/files/a/parts/fs.json", nil)
	_, err = get(t, s, "files", "a/parts")
	expect(t, err, ErrDamaged)
}

func TestIdentitiesUnderRootsCredentials(t *testing.T) {
	folder := makeDrive(t, fsFormat)
	header := make([]byte, minioseal.HeaderSize)
	key := minioseal.DeriveKey("user:password", header[:minioseal.SaltSize])
	chunks := must(minioseal.Seal(minioseal.AESGCM, key, nil, []byte(`{"version":1,"credentials":{"secretKey":"s","status":"off"}}`)))
	write(t, folder, systemFolder+"/config/iam/users/u/identity.json", append(header, chunks...))
	write(t, folder, systemFolder+"/config/iam/policies/readonly/policy.json", []byte(`{"Statement":[]}`))
	_, err := open(t, folder).Identities(t.Context())
	expect(t, err, ErrKey)
	s := must(Open(t.Context(), Config{Folders: []string{folder}, RootUser: "user", RootPassword: "password"}))
	files := must(s.Identities(t.Context()))
	same(t, `{"u":{"secretKey":"s","status":"disabled"}}`, string(files["users.json"]))
	same(t, true, bytes.Contains(files["policies.json"], []byte(`"readonly":{"Statement":[]}`)))

	// A token that does not say whether the key is restricted must not give it all rights.
	write(t, folder, systemFolder+"/config/iam/service-accounts/k/identity.json", []byte(`{"credentials":{"secretKey":"s","sessionToken":"e30.e30.x"}}`))
	_, err = s.Identities(t.Context())
	expect(t, err, ErrDamaged)
}
