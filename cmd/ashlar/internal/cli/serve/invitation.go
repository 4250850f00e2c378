package serve

import (
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/cli/cmdutil"
	"github.com/ashlar/ashlar/metaserver"
)

// pathInvitation is the command of package control that returns the *invitation of this run of a metaserver, or nil.
const pathInvitation = "/invitation"

// invitation is what a metaserver offers after it has started a new cluster.
type invitation struct {
	metaserver.Invitation
	IsEncrypted bool
}

// lineStyle has the words that differ between servers that are started by hand and services.
type lineStyle struct{ command, metaFolder, blockFolder, rootKeyFile string }

var (
	byHand     = lineStyle{command: "ashlar", metaFolder: " --dir DIR", blockFolder: "DIR", rootKeyFile: "FILE"}
	asServices = lineStyle{command: "ashlar service", blockFolder: disksFolder + "DISK/blocks", rootKeyFile: settingsFolder + "root.key"}
)

// describe says what to type next.
func (i invitation) describe(style lineStyle) string {
	to := new(strings.Builder)
	var rootKey string
	if i.IsEncrypted {
		rootKey = " --root-key-file " + style.rootKeyFile
	}
	fmt.Fprintf(to, `
The cluster runs. These lines add servers and log you in. Their tokens are valid for %v.

On two more machines, so that the cluster survives the loss of one metaserver:
  %s metaserver%s --listen HOST%s --join %s --token %s

On each machine with disks:
  %s blockserver --data %s --listen HOST%s --join %s --token %s

On each machine that serves S3 clients:
  %s s3 --listen HOST --join %s --token %s

On your own machine, once:
  ashlar login %s --token %s

`, metaserver.InvitationTime,
		style.command, style.metaFolder, rootKey, i.Admin, i.Meta,
		style.command, style.blockFolder, rootKey, i.Admin, i.Block,
		style.command, i.Admin, i.Gateway,
		i.Admin, i.Operator)
	switch {
	case i.RecoveryKey != "":
		fmt.Fprintf(to, "The recovery key of this cluster, which is shown only now:\n\n  %s\n\n%s\n\n", i.RecoveryKey, cmdutil.RecoveryKeyHelp)
	case i.LacksRecoveryKey:
		fmt.Fprint(to, "The cluster needs a recovery key for its backups. None was made, because it would stay in this log.\n"+
			"To make one, log in and run `ashlar cluster recovery-key`.\n\n")
	}
	if i.IsEncrypted {
		fmt.Fprintf(to, "The cluster requires encryption: give each server a root key, with --root-key-file.\n%s\n\n", cmdutil.RootKeyHelp)
	}
	return to.String()
}
