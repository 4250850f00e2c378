package serve

import (
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/server/role"
	"github.com/ashlar/ashlar/cmd/internal/server/service"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/metaserver"
)

type invitation role.Invitation

// lineStyle has the words that differ between servers that are started by hand and services.
type lineStyle struct {
	program, metaFolder, blockFolder, rootKeyFile string
}

var (
	byHand     = lineStyle{program: "ashlar", metaFolder: " --dir DIR", blockFolder: "DIR", rootKeyFile: "FILE"}
	asServices = lineStyle{program: "ashlar service", blockFolder: service.DisksFolder + "DISK/blocks", rootKeyFile: service.SettingsFolder + "root.key"}
)

// line returns the command that adds a server. All users of a machine can see the arguments of its processes, so a
// server gets its token in a variable.
func (s lineStyle) line(role, flags, token string) string {
	return fmt.Sprintf("%s=%s %s %s%s", config.EnvName(role+".token"), token, s.program, role, flags)
}

// describeForJournal says how to make the tokens, because they would stay in the journal.
func (i invitation) describeForJournal(dir string) string {
	login := advice.Join("ashlar", "login", i.Admin, "--dir", dir)
	if i.IsEncrypted {
		login += " --root-key-file FILE"
	}
	return "\nThe cluster runs. Its join tokens would stay in the journal, so only `ashlar service` prints them. Otherwise, on this machine:\n\n  " +
		login + "\n  ashlar cluster recovery-key\n  ashlar token create --role ROLE\n\n"
}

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
  %s

On each machine with disks:
  %s

On each machine that serves S3 clients:
  %s

On your own machine, once:
  ashlar login %s --token %s

`, metaserver.InvitationTime,
		style.line("metaserver", style.metaFolder+" --listen HOST"+rootKey+" --join "+i.Admin, i.Meta),
		style.line("blockserver", " --data "+style.blockFolder+" --listen HOST"+rootKey+" --join "+i.Admin, i.Block),
		style.line("s3", " --listen HOST --join "+i.Admin, i.Gateway),
		i.Admin, i.Operator)
	switch {
	case i.RecoveryKey != "":
		fmt.Fprintf(to, "The recovery key of this cluster, which is shown only now:\n\n  %s\n\n%s\n\n", i.RecoveryKey, cmdutil.RecoveryKeyHelp)
	case i.RecoveryKeyFile != "":
		fmt.Fprintf(to, "The recovery key of this cluster is in %s. Move that file off this machine.\n\n%s\n\n", i.RecoveryKeyFile, cmdutil.RecoveryKeyHelp)
	case i.LacksRecoveryKey:
		fmt.Fprint(to, "The cluster needs a recovery key for its backups. None was made, because it would stay in this log.\n"+
			"To make one, log in and run `ashlar cluster recovery-key`.\n\n")
	}
	if i.IsEncrypted {
		fmt.Fprintf(to, "The cluster requires encryption: give each server a root key, with --root-key-file.\n%s\n\n", cmdutil.RootKeyHelp)
	}
	return to.String()
}
