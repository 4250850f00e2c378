package advice

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/protocol/pb"
)

const program = "ashlar"

// Place is where advice is printed. With the zero Place, commands are plain calls of ashlar.
type Place struct {
	// Program is the path of this program, if the name ashlar does not find it.
	Program string `json:"program,omitempty"`
	// Hosts are the names of this machine. Steps for other machines get nothing that is valid only here.
	Hosts []string `json:"hosts,omitempty"`
	// ClientFlags select the cluster and the login. ClientUser has that login, if the reader is root and does not.
	ClientFlags []string `json:"client_flags,omitempty"`
	ClientUser  string   `json:"client_user,omitempty"`
	// Owner is the user who owns the server's folders, if the reader is root and does not. It is a name, or UID:GID.
	Owner string `json:"owner,omitempty"`
	// KeyFlags open encrypted folders, such as "--root-key-file", "/etc/ashlar/root.key".
	KeyFlags []string `json:"key_flags,omitempty"`
	// ServerArgs start the server by hand, such as "server", "/srv/disk1". They are empty if they are unknown.
	ServerArgs []string `json:"server_args,omitempty"`
	// Unit is set if systemd runs the server, and Container if the reader is outside the server's container.
	Unit      *Unit      `json:"unit,omitempty"`
	Container *Container `json:"container,omitempty"`
}

// Complete returns a copy of f whose commands work at this place. A finding may be completed again for another place.
func (p Place) Complete(f *pb.Finding) *pb.Finding {
	out := proto.CloneOf(f)
	SetSteps(out, p.CompleteSteps(StepsOf(f)...)...)
	return out
}

// CompleteSteps returns copies of steps whose commands work at this place.
func (p Place) CompleteSteps(steps ...Step) []Step {
	out := slices.Clone(steps)
	for i, s := range out {
		if p.isHere(s) {
			out[i].Command = cmp.Or(p.commandOf(s), s.Command)
			if p.Container != nil && s.Action == ActionRun && len(s.args) == 0 {
				out[i] = p.Container.confine(s)
			}
		}
	}
	return out
}

// OmitCall removes the steps of f that call ashlar with args at this place. The command that prints f uses it, so that
// it does not advise itself.
func (p Place) OmitCall(f *pb.Finding, args ...string) {
	SetSteps(f, slices.DeleteFunc(StepsOf(f), func(s Step) bool { return p.isHere(s) && slices.Equal(s.args, args) })...)
}

func (p Place) isHere(s Step) bool { return s.Host == "" || slices.Contains(p.Hosts, s.Host) }

func (p Place) commandOf(s Step) string {
	switch {
	case len(s.args) > 0 && s.onFolders:
		return p.runOnFolders(addFlags(s.args, p.KeyFlags))
	case len(s.args) > 0 && p.Container != nil:
		return p.Container.exec(p.call(addFlags(s.args, p.ClientFlags)))
	case len(s.args) > 0:
		return runAs(p.ClientUser, p.call(addFlags(s.args, p.ClientFlags)))
	case s.Action == ActionStartServer:
		return p.control("start", s.ServerFlags)
	case s.Action == ActionRestartServer:
		return p.control("restart", s.ServerFlags)
	case s.Action == ActionStopServer:
		return p.control("stop", nil)
	}
	return ""
}

func (p Place) call(args []string) []string {
	return slices.Concat([]string{cmp.Or(p.Program, program)}, args)
}

// addFlags puts flags at the end of args, but before "--".
func addFlags(args, flags []string) []string {
	end := slices.Index(args, "--")
	if end < 0 {
		end = len(args)
	}
	return slices.Concat(args[:end], flags, args[end:])
}

func (p Place) runOnFolders(args []string) string {
	switch {
	case p.Container != nil:
		return p.Container.runOnVolumes(p.call(args))
	case p.Unit != nil && len(p.Unit.Credentials) > 0:
		return p.Unit.runWithCredentials(p.Owner, p.call(args))
	}
	return runAs(p.Owner, p.call(args))
}

// control returns the command that starts, restarts or stops the server, or "" if there is none.
func (p Place) control(verb string, flags []string) string {
	switch {
	case p.Container != nil && len(flags) == 0:
		return p.Container.control(verb)
	case p.Container != nil:
		return "" // Its arguments are in a compose file or a chart.
	case p.Unit.Role() != "" && verb != "stop" && !slices.ContainsFunc(flags, func(word string) bool { return slices.Contains(p.Unit.Flags, word) }):
		line := Join(p.call(slices.Concat([]string{"service", p.Unit.Role()}, flags))...)
		if verb == "restart" && len(flags) == 0 {
			return p.Unit.control("stop") + " && " + line // An unchanged line restarts nothing.
		}
		return line
	case p.Unit != nil && len(flags) == 0:
		return p.Unit.control(verb)
	case p.Unit != nil && p.Unit.takes(flags):
		return p.Unit.restartWith(flags)
	case verb == "stop" || len(p.ServerArgs) == 0:
		return ""
	case p.Unit != nil:
		return p.Unit.control("stop") + " && " + p.runOnFolders(replaceFlags(p.ServerArgs, flags))
	}
	return p.runOnFolders(replaceFlags(p.ServerArgs, flags))
}

// replaceFlags appends flags to args, and removes their former values.
func replaceFlags(args, flags []string) []string {
	args = slices.Clone(args)
	for i := 0; i+1 < len(flags); i++ {
		at := slices.Index(args, flags[i])
		if isFlag(flags[i]) && !isFlag(flags[i+1]) && at >= 0 && at+1 < len(args) {
			args = slices.Delete(args, at, at+2)
		}
	}
	return append(args, flags...)
}

func isFlag(word string) bool { return strings.HasPrefix(word, "--") }

// runAs returns the command with which root runs words as another user.
func runAs(user string, words []string) string {
	if user == "" {
		return Join(words...)
	}
	// runuser refuses users without a name, such as the owner of a container's volume.
	if uid, gid, isNumber := strings.Cut(user, ":"); isNumber {
		return Join("setpriv", "--reuid", uid, "--regid", gid, "--clear-groups") + " " + Join(words...)
	}
	return Join("runuser", "-u", user, "--") + " " + Join(words...)
}
