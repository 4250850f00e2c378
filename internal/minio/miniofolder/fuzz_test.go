package miniofolder

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
)

func expectKind(t *testing.T, err error) {
	t.Helper()
	if _, hasKind := errors.AsType[failure](err); err != nil && !hasKind && !errors.Is(err, ErrNotFound) {
		t.Errorf("the error has no kind: %v", err)
	}
}

// FuzzObject mends the checksums, so that its changes reach the versions, the decryption and the decompression.
func FuzzObject(f *testing.F) {
	folders, _ := miniotest.Unpack(f, "one-drive")
	s := open(f, folders...)
	names := []string{"headers", "text.txt", "sum-CRC32", "parts-composite", "secret-context", "secret-AES256/text.txt", "secret-kms/one-part"}
	for i, name := range names {
		text := must(os.ReadFile(filepath.Join(folders[0], "plain", name, metaFile)))
		inline := must(new(metaParser).parse(bytes.NewReader(text), int64(len(text))))[0].inline
		d := decoder{rest: text[8:]}
		f.Add(uint(i), byte(3), d.bytes(), text[inline.start:][min(frameHash, inline.size):inline.size])
	}
	f.Add(uint(0), byte(2), oldMetadata([]byte("a"), nil), []byte("a"))
	f.Fuzz(func(t *testing.T, choice uint, minor byte, metadata, shard []byte) {
		name := names[choice%uint(len(names))]
		write(t, folders[0], "plain/"+name+"/xl.meta", metaFileOf(minor, metadata, pack(1, fields{nullID: frame(shard)})))
		_, err := get(t, s, "plain", name)
		expectKind(t, err)
	})
}

func FuzzDocuments(f *testing.F) {
	const account = identityFolder + "service-accounts/alice-read/identity.json"
	folders, _ := miniotest.Unpack(f, "one-drive")
	s := open(f, folders...)
	for _, name := range []string{"pool.bin", settingsPath("locked"), account} {
		f.Add(must(s.readSystem(f.Context(), name)))
	}
	f.Add(must(s.decryptConfig(account, must(s.readSystem(f.Context(), account)))))
	f.Add(must(os.ReadFile(filepath.Join(folders[0], "versioned/deleted", metaFile))))
	f.Add([]byte(singleFormat))
	f.Add([]byte(`{"api":{"_":[{"key":"root_access","value":"on"}]}}`))
	f.Add([]byte(`{"version":"1.0.2","meta":{"etag":"a-1"},"parts":[{"number":1,"size":5,"actualSize":5}]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		check := func(_ any, err error) { expectKind(t, err) }
		check(new(metaParser).parse(bytes.NewReader(text), int64(len(text))))
		check(parsePools(text))
		check(parseSettings(text))
		check(parseServerConfig(text))
		check(parseFSMeta(text, 5))
		check(s.decryptConfig(account, text))
		format, err := parseFormat(text)
		if err == nil {
			err = new(Store).arrange([]driveFormat{format})
		}
		expectKind(t, err)
		for _, kind := range identityKinds {
			entry, err := kind.convert(text)
			if err == nil {
				must(json.Marshal(entry))
			}
		}
	})
}
