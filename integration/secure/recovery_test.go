//go:build scenarios

package secure_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// recoveryKey finds the recovery key in the output of a command.
var recoveryKey = regexp.MustCompile(`(?m)^ *((?:[0-9A-Z]{5}-){5}[0-9A-Z]{5})$`)

// findRecoveryKey returns the recovery key in text.
func (o *own) findRecoveryKey(text string) string {
	o.t.Helper()
	found := recoveryKey.FindStringSubmatch(text)
	if found == nil {
		o.t.Fatalf("there is no recovery key in: %s", text)
	}
	return found[1]
}

// loseMetaservers ends the metaservers without a warning, and deletes their folders and logs.
func (o *own) loseMetaservers() {
	o.t.Helper()
	for _, name := range []string{"meta1", "meta2"} {
		o.kills[name]()
	}
	o.must("rm -r meta1 meta2 meta1.log meta2.log")
}

// restore starts both metaservers from a backup. The second one joins with a token of the first.
func (o *own) restore(flags string) {
	o.t.Helper()
	o.start("meta1", "ashlar metaserver --dir DIR --listen HOST --backup-every 2s "+flags)
	o.awaitLines("meta1")
	o.start("meta2", o.lines["metaserver"])
}

// TestRecoveryKey: a cluster loses all metaservers, after its authority was replaced. With the recovery key, a backup
// brings everything back: blockservers, logins and the keys of clients work without a new token or secret. This is
// also so with a backup that the cluster has made itself, and for a new recovery key.
func TestRecoveryKey(t *testing.T) {
	tier.Need(t, tier.Full)
	o := startOwn(t, "--backup-every 2s", "meta1", "meta2", "block1")
	o.start("meta2", o.lines["metaserver"]+" --backup-every 2s")
	o.start("block1", o.lines["blockserver"])
	o.must(o.lines["login"])
	wait.Within(t, o.ctx, "a blockserver that stores an object", func() bool {
		var err error
		o.last, err = o.try("ashlar put $(which ashlar) docs/program")
		return err == nil
	})
	log, err := os.ReadFile(filepath.Join(o.dir, "meta1.log"))
	if err != nil || recoveryKey.Match(log) || !strings.Contains(string(log), "run `ashlar cluster recovery-key`") {
		t.Errorf("a log must name the command, and have no recovery key: %v: %s", err, log)
	}
	first := o.findRecoveryKey(o.must("ashlar cluster recovery-key"))
	o.must("ashlar key create --name reader --allow read:docs --save reader.key")
	const importedSecret = "wJalrXUtnFEMI/K7MDENG"
	o.must("umask 077; echo an.imported.key.with.a.long.id:" + importedSecret + " >imported.key && ashlar key import imported.key --allow all:docs")
	o.must("ashlar certificate replace-authority")
	if out := o.must("ashlar cluster backup before 2>&1"); !strings.Contains(out, "encrypted for the recovery key that ends in "+first[30:]) {
		t.Errorf("the backup: %s", out)
	}
	if strings.Contains(o.must("cat before"), "PRIVATE KEY") {
		t.Error("the CA's key can be read in a backup")
	}
	if out, _ := o.try("grep -rlF " + importedSecret + " before meta1 meta2 meta1.log meta2.log"); out != "" {
		t.Errorf("the imported secret can be read in %s", out)
	}
	works := func(when string) {
		t.Helper()
		wait.Within(t, o.ctx, "everything to work "+when, func() bool {
			var err error
			o.last, err = o.try("ashlar put before docs/more && ashlar --use-key reader.key get docs/program back && cmp back $(which ashlar) && " +
				"ashlar --use-key imported.key put back docs/again && ashlar --use-key imported.key get docs/again back")
			return err == nil
		})
	}
	works("before the loss")

	o.loseMetaservers()
	// A wrong key is refused before there is a folder.
	restore := "ashlar metaserver --dir wrong --restore-from before --restore-generation 2 --recovery-key-file - </dev/null 2>&1"
	if out, err := o.try(restore); err == nil || !strings.Contains(out, "not a recovery key") {
		t.Errorf("without a key: %v: %s", err, out)
	}
	if out, err := o.try("ls -d wrong"); err == nil {
		t.Errorf("there is a folder: %s", out)
	}
	o.must("echo " + first + " >key")
	o.restore("--restore-from before --restore-generation 2 --recovery-key-file key")
	works("after the first restore")

	// The operator makes a new key. A backup that the cluster makes after that needs the new one.
	second := o.findRecoveryKey(o.must("ashlar cluster recovery-key"))
	if out := o.must("ashlar audit --kind recovery-key"); !strings.Contains(out, second[30:]) || !strings.Contains(out, "admin") {
		t.Errorf("the audit: %s", out)
	}
	if out := o.must("ashlar audit --kind certificate-issued"); !strings.Contains(out, "of the role admin for the token") {
		t.Errorf("the audit lacks the login: %s", out)
	}
	if out := o.must("ashlar audit --kind token-created"); !strings.Contains(out, "of the role block") {
		t.Errorf("the audit of join tokens: %s", out)
	}
	o.must("ashlar cp -r " + filepath.Join(o.dir, "config") + " docs/config")
	found := "rm -rf found* && ashlar rebuild found --blockservers " + o.hosts["block1"].Address + ":7420"
	wait.Within(t, o.ctx, "a backup for the new key", func() bool {
		o.last, _ = o.try(found)
		return strings.Contains(o.last, "the recovery key that ends in "+second[30:])
	})
	o.loseMetaservers()
	o.must("echo " + second + " >key")
	o.restore("--restore-from found --restore-generation 3 --recovery-key-file key")
	works("after the second restore")
}
