package storetest

import (
	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/blockserver/store"
)

// The first store of a process makes the codecs of all. If it did so inside testing/synctest, their channels would belong to
// that test alone.
func init() {
	s, err := store.Open(store.Config{Dirs: []store.Dir{{Path: "first", FS: crashfs.New(crashfs.Config{})}}})
	if err == nil {
		err = s.Close()
	}
	if err != nil {
		panic(err)
	}
}
