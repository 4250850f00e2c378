package advice

import (
	"cmp"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
)

const (
	// shippedUnit and shippedCredential are those of the unit that comes with Ashlar.
	shippedUnit       = "ashlar-server.service"
	shippedCredential = "LoadCredential=root.key:/etc/ashlar/root.key"
	// repairUnit is the transient unit in which a command gets the server's credentials.
	repairUnit = "ashlar-repair.service"
)

// TrialDropIn is the drop-in with which `ashlar service` tries a line. It is no part of the unit.
const TrialDropIn = "zz-trial.conf"

// unitFolders are searched for the files of a unit. Later ones take precedence.
var unitFolders = []string{"lib/systemd/system", "usr/lib/systemd/system", "usr/local/lib/systemd/system", "run/systemd/system", "etc/systemd/system"}

// roleCommands run a single role.
var roleCommands = []string{"metaserver", "blockserver", "s3"}

// Unit is the systemd service that runs a server.
type Unit struct {
	Name string `json:"name"`
	// OfUser is set for a unit of `systemctl --user`.
	OfUser bool `json:"of_user,omitempty"`
	// User, ExecStart and EnvironmentFile are the last values of these settings.
	User            string `json:"user,omitempty"`
	ExecStart       string `json:"-"`
	EnvironmentFile string `json:"environment_file,omitempty"`
	// Command is "metaserver", "blockserver" or "s3" if ExecStart runs a single role.
	Command string `json:"command,omitempty"`
	// Flags are the names of the flags in ExecStart, whose values may be secret.
	Flags []string `json:"flags,omitempty"`
	// Credentials are settings such as "LoadCredential=root.key:/etc/ashlar/root.key". The files that they make exist
	// only while the unit runs.
	Credentials []string `json:"credentials,omitempty"`
}

// readUnit reads the settings of a unit and its drop-ins. Unreadable files are skipped.
func readUnit(root fs.FS, folders []string, name string) *Unit {
	names := []string{name}
	template, instance, isInstance := strings.Cut(strings.TrimSuffix(name, ".service"), "@")
	if isInstance {
		names = []string{template + "@.service", name}
	}
	files := map[string][]byte{}
	for _, n := range names {
		for _, folder := range folders {
			if content, err := fs.ReadFile(root, path.Join(folder, n)); err == nil {
				files[""] = content
			}
			dropIns, _ := fs.ReadDir(root, path.Join(folder, n+".d"))
			for _, d := range dropIns {
				if path.Ext(d.Name()) == ".conf" && d.Name() != TrialDropIn {
					files[d.Name()], _ = fs.ReadFile(root, path.Join(folder, n+".d", d.Name()))
				}
			}
		}
	}
	u := &Unit{Name: name}
	expand := strings.NewReplacer("\\\n", " ", "%i", instance, "%n", name)
	for _, file := range slices.Sorted(maps.Keys(files)) {
		for line := range strings.Lines(expand.Replace(string(files[file]))) {
			key, value, _ := strings.Cut(line, "=")
			u.set(strings.TrimSpace(key), strings.TrimSpace(value))
		}
	}
	return u
}

func (u *Unit) set(key, value string) {
	switch key {
	case "User":
		u.User = value
	case "ExecStart":
		u.ExecStart, u.Command, u.Flags = value, "", nil
		for word := range strings.FieldsSeq(value) {
			if len(u.Flags) == 0 && slices.Contains(roleCommands, word) {
				u.Command = word
			}
			if name, _, _ := strings.Cut(strings.Trim(word, `"'`), "="); isFlag(name) {
				u.Flags = append(u.Flags, name)
			}
		}
	case "EnvironmentFile":
		u.EnvironmentFile = strings.TrimPrefix(value, "-")
	// SetCredential is left out, because its value is the secret itself.
	case "LoadCredential", "LoadCredentialEncrypted", "ImportCredential":
		if value == "" {
			u.Credentials = nil
		} else {
			u.Credentials = append(u.Credentials, key+"="+value)
		}
	}
}

func (u *Unit) call(tool string, args ...string) string {
	if u.OfUser {
		tool += " --user"
	}
	return tool + " " + Join(args...)
}

func (u *Unit) control(verb string) string { return u.call("systemctl", verb, u.Name) }

// Role returns the first argument of `ashlar service` if that manages the unit, and otherwise "". u may be nil.
func (u *Unit) Role() string {
	if u == nil || u.OfUser {
		return ""
	}
	role := cmp.Or(u.Command, "server")
	if u.Name != "ashlar-"+role+".service" || u.EnvironmentFile != "/etc/ashlar/"+role+".env" {
		return ""
	}
	return role
}

// runWithCredentials runs words in a transient unit that loads the credentials again.
func (u *Unit) runWithCredentials(owner string, words []string) string {
	args := []string{"--unit", repairUnit, "--pty", "--pipe", "--wait", "--collect"}
	if user, _, _ := strings.Cut(owner, ":"); user != "" {
		args = append(args, "--uid", user)
	}
	for _, credential := range u.Credentials {
		args = append(args, "-p", credential)
	}
	// systemd expands variables in the arguments.
	adapt := strings.NewReplacer("/credentials/"+u.Name+"/", "/credentials/"+repairUnit+"/", "$", "$$")
	for _, word := range words {
		args = append(args, adapt.Replace(word))
	}
	return u.call("systemd-run", args...)
}

// takes reports whether the unit's environment file can set these flags. It cannot override the command line, and
// confirmations, which have no value, are never read from the environment.
func (u *Unit) takes(flags []string) bool {
	for pair := range slices.Chunk(flags, 2) {
		if len(pair) < 2 || !isFlag(pair[0]) || isFlag(pair[1]) || !plainWord.MatchString(pair[1]) || slices.Contains(u.Flags, pair[0]) {
			return false
		}
	}
	return path.IsAbs(u.EnvironmentFile)
}

// Variable returns the name under which the environment file sets a flag, such as "--listen".
func (u *Unit) Variable(flag string) string {
	name := "ashlar_" + cmp.Or(u.Command, "server") + "_" + strings.TrimPrefix(flag, "--")
	return strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

// ReadRoleUnit returns the unit that comes with Ashlar for a single role, and a function that looks a flag up in its
// command line and its environment file. The unit need not be installed.
func ReadRoleUnit(root fs.FS, command string) (u *Unit, lookUp func(flag string) string) {
	u = readUnit(root, unitFolders, "ashlar-"+command+".service")
	u.Command = command
	u.EnvironmentFile = cmp.Or(u.EnvironmentFile, "/etc/ashlar/"+command+".env")
	settings, _ := fs.ReadFile(root, strings.TrimPrefix(u.EnvironmentFile, "/")) // only root may be able to
	return u, func(flag string) string {
		var values []string
		words := strings.Fields(strings.ReplaceAll(u.ExecStart, flag+"=", flag+" "))
		for i := 1; i < len(words); i++ {
			if words[i-1] == flag {
				values = append(values, strings.Trim(words[i], `"'`))
			}
		}
		var last string
		for line := range strings.Lines(string(settings)) {
			if value, found := strings.CutPrefix(strings.TrimSpace(line), u.Variable(flag)+"="); found {
				last = strings.Trim(value, `"'`)
			}
		}
		return cmp.Or(strings.Join(values, ","), last)
	}
}

func (u *Unit) restartWith(flags []string) string {
	words := []string{"printf", `\n%s\n`}
	for pair := range slices.Chunk(flags, 2) {
		words = append(words, u.Variable(pair[0])+"="+pair[1])
	}
	return Join(words...) + " >>" + quote(u.EnvironmentFile) + " && " + u.control("restart")
}
