package atrest

import (
	"bytes"
	"crypto/ecdh"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

// TestStoredExamples opens bytes that were written once. They are never written again: disks have such bytes.
func TestStoredExamples(t *testing.T) {
	k, plain := exampleKey(), []byte("a squared building stone")
	recovery := must(ecdh.X25519().NewPrivateKey(counting(keySize)))
	stored := func(name string) []byte { return must(os.ReadFile(filepath.Join("testdata", name))) }
	check := func(name string, got []byte, err error, want []byte) {
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: %.100q, %v", name, got, err)
		}
	}

	got, err := k.Open(nil, "example", stored("record"), []byte("authenticated"))
	check("record", got, err, plain)
	got, err = k.OpenFile("file", stored("file"))
	check("file", got, err, plain)
	got, err = openChunks(k, stored("chunks"))
	check("chunks", got, err, counting(chunkSize+5))
	got = stored("stream")[StreamHeaderSize:]
	must(k.OpenStream("example", stored("stream")[:StreamHeaderSize])).XOR(got, got, 0)
	check("stream", got, nil, plain)
	check("wrapped", must(Unwrap(recovery, "example", stored("wrapped"))).secret(), nil, k.secret())

	names := k.Names()
	got = fmt.Appendln(nil, k.ID(), names.Encrypt(protocol.HashOf(plain)), names.Folder(0), names.Folder(0xabcd), names.Folder(0xffff))
	check("names", got, nil, stored("names"))

	for _, keys := range []Keys{{Root: must(ParseRootKey([]byte(exampleRootKey)))}, {Recovery: recovery}} {
		f := must(OpenFolder(Dir("testdata"), keys))
		check(KeyFile, f.Key().secret(), nil, k.secret())
		check("the key file again", f.want.encode(k), nil, stored(KeyFile))
	}
}

const exampleRootKey = "YW4gZXhhbXBsZSByb290IGtleSwgbm8gc2VjcmV0ISE="
