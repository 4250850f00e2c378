package cli

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver/replica/sealed"
	"github.com/ashlar/ashlar/protocol"
)

func TestBlockCat(t *testing.T) {
	check := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	const content = "a block by hand\n"
	dir, hash := t.TempDir(), protocol.HashOf([]byte(content))
	at := func(name string) string { return filepath.Join(dir, name) }
	root, err := atrest.CreateRootKey(at("root"))
	_, otherErr := atrest.CreateRootKey(at("other"))
	recovery, recoveryErr := sealed.NewKey()
	check(err, otherErr, recoveryErr, os.WriteFile(at("recovery"), []byte(recovery.Text()), 0o600))
	for folder, keys := range map[string]atrest.Keys{"plain": {}, "encrypted": {Root: root}} {
		s, err := store.Open(store.Config{Dirs: []store.Dir{{Path: at(folder)}}, Keys: keys})
		check(err)
		check(s.SetRegistration(protocol.ID{1}, 1, 1, []uint32{0}))
		_, err = s.Put(t.Context(), store.PutRequest{Hash: hash, Version: protocol.Version{Generation: 1, Counter: 1}, Body: []byte(content), PlainSize: -1})
		check(err, s.SetRecoveryKey(t.Context(), recovery.Public()), s.Close())
	}
	for _, c := range []struct {
		args    []string
		refusal string
	}{
		{[]string{"--dir", at("plain")}, ""},
		{[]string{"--dir", at("encrypted"), "--root-key-file", at("root")}, ""},
		{[]string{"--dir", at("encrypted"), "--recovery-key-file", at("recovery")}, ""},
		{[]string{"--dir", at("encrypted"), "--recovery-key-file", recovery.Text()}, "in place of its file"},
		{[]string{"--dir", at("encrypted")}, "no root key was given"},
		{[]string{"--dir", at("encrypted"), "--root-key-file", at("other")}, "the given root key is"},
		{[]string{"--dir", dir}, "is not a folder of"},
		{nil, "name the disk with --dir"},
	} {
		code, stdout, stderr := runCommand(t, nil, append([]string{"block", "cat", hash.String()}, c.args...)...)
		if works := c.refusal == ""; (code == 0) != works || (stdout == content) != works || !strings.Contains(stderr, c.refusal) {
			t.Errorf("%q: exit %d, %q, %q", c.args, code, stdout, stderr)
		}
	}
}
