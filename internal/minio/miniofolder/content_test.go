package miniofolder

import (
	"bytes"
	"io"
	"net/http"
	"os"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
)

// compareOffsets reads v from the borders of packages, shards, blocks and parts.
func compareOffsets(t *testing.T, s *Store, v Version, content []byte) {
	for _, border := range []int64{1, packagePayload, 1 << 19, 1 << 20, 5 << 20, 5<<20 + packagePayload, v.Size / 3, v.Size - 1} {
		for offset := max(border-1, 0); offset <= min(border+1, v.Size-1); offset++ {
			r := must(s.ReadFrom(t.Context(), v, offset))
			got, err := io.ReadAll(io.LimitReader(r, 2*packagePayload))
			expect(t, r.Close(), nil)
			if err != nil || !bytes.Equal(got, content[offset:min(offset+2*packagePayload, v.Size)]) {
				t.Fatalf("%s from byte %d of %d: %d bytes differ, %v", v.Name, offset, v.Size, len(got), err)
			}
		}
	}
}

func TestReadFromAnOffset(t *testing.T) {
	tier.Need(t, tier.CI)
	for _, name := range []string{"one-drive", "four-drives", "two-pools"} {
		folders, _ := miniotest.Unpack(t, name)
		if len(folders) > 1 {
			expect(t, os.RemoveAll(folders[1]), nil)
		}
		s := open(t, folders...)
		for o := range s.Objects(t.Context(), "plain", "") {
			compareOffsets(t, s, o.Versions[0], must(read(t, s, o.Versions[0])))
		}
	}
}

func TestEncryptedContentIsSought(t *testing.T) {
	eachRelease(t, func(t *testing.T, program string) {
		server := miniotest.Start(t, miniotest.Config{Program: program, Drives: 4, TLS: true, KMS: true, Compress: true})
		server.Do(http.MethodPut, "files", nil)
		key := bytes.Repeat([]byte("k"), 32)
		contents, etags := map[string][]byte{}, map[string]string{}
		for stem, header := range map[string][]string{"server": {encryptionHeader, "AES256"}, "customer": miniotest.CustomerKeyHeaders(key)} {
			for name, content := range server.WriteLarge("files/"+stem, header...) {
				if stem == "server" {
					header = nil
				}
				h, _ := server.Do(http.MethodHead, name, nil, header...)
				contents[name], etags[name] = content, h.Get("Etag")
			}
		}
		server.Stop()

		s := open(t, server.Folders...)
		for o := range s.Objects(t.Context(), "files", "") {
			v := o.Versions[0]
			if v.Err != nil {
				_, err := v.WithCustomerKey(bytes.ToUpper(key))
				expect(t, err, ErrKey)
				v = must(v.WithCustomerKey(key))
				expect(t, o.Versions[0].Err, ErrSSEC)
			}
			same(t, etags["files/"+o.Name], `"`+v.ETag+`"`)
			same(t, true, bytes.Equal(contents["files/"+o.Name], must(read(t, s, v))))
			compareOffsets(t, s, v, contents["files/"+o.Name])
			delete(contents, "files/"+o.Name)
		}
		same(t, 0, len(contents))
	})
}
