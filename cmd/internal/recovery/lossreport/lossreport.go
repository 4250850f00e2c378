// Package lossreport writes the file in which `ashlar rebuild` names the blocks and objects that the rebuilt metadata
// cannot provide. A rebuild from backups and one from the folders of a stopped server write the same lines.
package lossreport

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/ashlar/ashlar/cmd/internal/recovery/backup"
	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// Write writes a file with the lines of head, and one line for each loss that find tells.
func Write(path string, head []string, find func(backup.Teller) error) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "cannot create the loss report; choose a FILE in a folder that you may write: %w", err)
	}
	w := bufio.NewWriter(f)
	line := func(format string, args ...any) { _, _ = fmt.Fprintf(w, format+"\n", args...) } // Flush returns the first error
	for _, l := range head {
		line("%s", l)
	}
	err = find(backup.Teller{
		Missing: func(h protocol.Hash, size uint32) { line("missing block %s %d bytes", h, size) },
		Newer: func(h protocol.Hash, size uint32, v protocol.Version, s inventory.Source) {
			line("newer block %s %d bytes, version %s, on %s", h, size, v, s.Name())
		},
		UnreadableVersion: func(bucket, name, id string) {
			line("unreadable noncurrent version %s of %s/%s", id, bucket, text.SafeName(name))
		},
		Unreadable: func(bucket, name string) { line("unreadable object %s/%s", bucket, text.SafeName(name)) },
	})
	if err = errors.Join(err, w.Flush(), f.Sync(), f.Close()); err != nil {
		return protocol.Errorf(protocol.KindOf(err), "the metadata was found, but the loss report %s is incomplete: %w", filepath.Base(path), err)
	}
	return nil
}
