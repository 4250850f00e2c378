package serve

import (
	"fmt"
	"io"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/cli/cmdutil"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/metaserver"
)

// printInvitation prints what to type next, after a metaserver has started a new cluster.
func printInvitation(to io.Writer, i metaserver.Invitation, isEncrypted bool) {
	var rootKey string
	if isEncrypted {
		rootKey = " --root-key-file FILE"
	}
	metaFlags := rootKey
	for _, flag := range advice.AccessFlags(i.AccessRules) {
		metaFlags += " " + flag
	}
	fmt.Fprintf(to, `
The cluster runs. These lines add servers and log you in. Their tokens are valid for %v.

On two more machines, so that the cluster survives the loss of one metaserver:
  ashlar metaserver --dir DIR --listen HOST%s --join %s --token %s

On each machine with disks:
  ashlar blockserver --data DIR --listen HOST%s --join %s --token %s

On each machine that serves S3 clients:
  ashlar s3 --listen HOST --join %s --token %s

On your own machine, once:
  ashlar login %s --token %s

`, metaserver.InvitationTime, metaFlags, i.Admin, i.Meta, rootKey, i.Admin, i.Block, i.Admin, i.Gateway, i.Admin, i.Operator)
	switch {
	case i.RecoveryKey != "":
		fmt.Fprintf(to, "The recovery key of this cluster, which is shown only now:\n\n  %s\n\n%s\n\n", i.RecoveryKey, cmdutil.RecoveryKeyHelp)
	case i.LacksRecoveryKey:
		fmt.Fprint(to, "The cluster needs a recovery key for its backups. None was made, because it would stay in this log.\n"+
			"To make one, log in and run `ashlar cluster recovery-key`.\n\n")
	}
}
