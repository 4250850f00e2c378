//go:build scenarios

package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/wait"
)

// All disks of a blockserver have the same certificate, and the node goes on serving.
func TestAForgottenDiskOfABlockserverOpensNothing(t *testing.T) {
	all := newMachines(t, "meta", "block")
	t.Parallel()
	operator, block := all[0], all[1]
	operator.LaunchRole("metaserver", "--dir", "meta", "--listen", operator.Address, "--bootstrap", "--listen-first", "0s", "--redundancy", "1", "--quorum", "1")
	admin, endpoint := operator.Address+":7430", operator.Address+":7400"
	operator.AwaitSuccess("login", admin, "--dir", "meta")
	line := strings.Fields("--data a --data b --data c --data d --listen " + block.Address + " --join " + admin)
	block.LaunchRole("blockserver", append(line, "--token", createToken(operator, "block"))...)
	awaitStatus(operator, "the node is up", func(s status) bool { return len(s.Blockservers) == 1 })

	// pull returns the certificate that a finder of the disk has.
	pull := func(disk string) string {
		block.Stop()
		pulled := filepath.Join(block.Dir, "pulled-"+disk)
		must(t, os.Rename(filepath.Join(block.Dir, disk), pulled))
		must(t, os.Mkdir(filepath.Join(block.Dir, disk), 0o700))
		block.LaunchRole("blockserver", line...)
		certificate := filepath.Join(pulled, "ashlar-tls.pem")
		awaitRefused(operator, certificate, endpoint, "role block")
		return certificate
	}

	certificate := pull("b")
	operator.AwaitSuccess("disk", "forget", "1", filepath.Join(block.Dir, "b"))
	awaitRefused(operator, certificate, endpoint, "was revoked")

	certificate = pull("c")
	var said []byte
	wait.Until(t, "the disk is forgotten without a login", func() bool {
		var err error
		said, err = block.Command("disk", "forget", "c").CombinedOutput()
		return err == nil
	})
	expect(t, string(said), "`ashlar certificate revoke --node 1`")
	operator.Run("certificate", "revoke", "--node", "1")
	awaitRefused(operator, certificate, endpoint, "was revoked")

	certificate = pull("d")
	block.Run("login", admin, "--token", createToken(operator, "admin"))
	block.AwaitSuccess("disk", "forget", "d")
	awaitRefused(operator, certificate, endpoint, "was revoked")

	must(t, os.WriteFile(filepath.Join(operator.Dir, "file"), []byte("later"), 0o600))
	operator.AwaitSuccess("put", "file", "docs/later")
	expect(t, operator.Run("get", "docs/later", "-"), "later")
}
