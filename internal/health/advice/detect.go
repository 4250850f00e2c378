package advice

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/user"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// process is what a place is detected from.
type process struct {
	root                  fs.FS
	env                   func(string) (string, bool)
	pid, parent, uid, gid int
	host, program         string
}

func thisProcess(env func(string) (string, bool)) process {
	host, _ := os.Hostname()
	return process{
		root: os.DirFS("/"), env: env, host: host, program: findProgram(),
		pid: os.Getpid(), parent: os.Getppid(), uid: os.Geteuid(), gid: os.Getegid(),
	}
}

// findProgram returns the path of this program if no ashlar is in PATH, and otherwise "".
func findProgram() string {
	if _, err := exec.LookPath(program); err == nil {
		return ""
	}
	self, _ := os.Executable()
	// Under another name, such as minio, the program takes other arguments.
	if !strings.HasPrefix(path.Base(self), program) {
		return ""
	}
	return self
}

// OfServer returns the place of this server's log. The reader is root if systemd runs the server, outside if a
// container does, and otherwise the user who started it. The caller adds ServerArgs, KeyFlags and further Hosts.
func OfServer(env func(string) (string, bool)) Place { return thisProcess(env).serverPlace() }

// OfCommand returns the place of this command's output. The caller adds the flags.
func OfCommand(env func(string) (string, bool)) Place { return thisProcess(env).commandPlace() }

func (s process) serverPlace() Place {
	p := s.commandPlace()
	if p.Container != nil {
		return p
	}
	p.Unit = s.findOwnUnit()
	if p.Unit != nil && !p.Unit.OfUser && s.uid != 0 {
		p.Owner = nameUser(s.uid, s.gid)
		p.ClientUser = p.Owner
	}
	return p
}

func (s process) commandPlace() Place {
	p := Place{Program: s.program, Hosts: []string{s.host}, Container: s.findContainer()}
	// The reader of `runuser -u ashlar -- ashlar doctor` is still root.
	if s.uid != 0 && s.parentName() == "runuser" {
		p.Owner = nameUser(s.uid, s.gid)
		p.ClientUser = p.Owner
	}
	return p
}

// WithFolders returns p for a command that was given the folders of a server: with their owner, and with the unit
// that comes with Ashlar if that unit serves them. It blocks if a disk hangs.
func (p Place) WithFolders(dirs ...string) Place {
	for _, dir := range dirs {
		// The mount point of a missing disk belongs to root.
		if uid, gid := ownerOf(dir); uid != 0 && os.Geteuid() == 0 {
			p.Owner = nameUser(uid, gid)
			break
		}
	}
	if p.Unit == nil && p.Container == nil {
		p.Unit = findUnitOf(os.DirFS("/"), dirs)
	}
	return p
}

// WithOwner returns p for a server that this user runs.
func (p Place) WithOwner(uid, gid int) Place {
	if uid != 0 && os.Geteuid() == 0 {
		p.Owner = nameUser(uid, gid)
	}
	return p
}

func findUnitOf(root fs.FS, dirs []string) *Unit {
	u := readUnit(root, unitFolders, shippedUnit)
	settings, _ := fs.ReadFile(root, strings.TrimPrefix(u.EnvironmentFile, "/"))
	for line := range strings.Lines(u.ExecStart + "\n" + string(settings)) {
		words := strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune(" \t\n=\"'", r) })
		if !strings.HasPrefix(line, "#") && slices.ContainsFunc(dirs, func(dir string) bool { return slices.Contains(words, path.Clean(dir)) }) {
			return u
		}
	}
	return nil
}

func nameUser(uid, gid int) string {
	if u, err := user.LookupId(strconv.Itoa(uid)); err == nil {
		return u.Username
	}
	return fmt.Sprintf("%d:%d", uid, gid)
}

func (s process) read(file string) string {
	content, _ := fs.ReadFile(s.root, file) // what cannot be read is not detected
	return strings.TrimSpace(string(content))
}

func (s process) getenv(name string) string {
	value, _ := s.env(name)
	return value
}

func (s process) parentName() string { return s.read(fmt.Sprintf("proc/%d/comm", s.parent)) }

var serviceInCgroup = regexp.MustCompile(`(?m)/([^/\n]+\.service)$`)

// findOwnUnit returns the unit whose main process this is. INVOCATION_ID alone proves nothing, because shells inherit
// it from the unit of their terminal.
func (s process) findOwnUnit() *Unit {
	cgroup, credentials := s.read("proc/self/cgroup"), s.getenv("CREDENTIALS_DIRECTORY")
	mainPID := s.getenv("SYSTEMD_EXEC_PID") // since systemd 248
	isMain := mainPID == strconv.Itoa(s.pid) || mainPID == "" && s.getenv("INVOCATION_ID") != "" && s.parentName() == "systemd"
	_, err := fs.Stat(s.root, strings.TrimPrefix(path.Join(credentials, "root.key"), "/"))
	hasRootKey := err == nil && path.Ext(credentials) == ".service"
	var name string
	switch service := serviceInCgroup.FindStringSubmatch(cgroup); {
	case hasRootKey:
		name = path.Base(credentials)
	case isMain && service != nil:
		name = service[1]
	default:
		return nil
	}
	folders, ofUser := unitFolders, isMain && strings.Contains(cgroup, "/user@")
	if ofUser {
		folders = []string{"etc/systemd/user", strings.TrimPrefix(path.Join(s.getenv("HOME"), ".config/systemd/user"), "/")}
	}
	u := readUnit(s.root, folders, name)
	u.OfUser = ofUser
	if hasRootKey && len(u.Credentials) == 0 {
		u.Credentials = []string{shippedCredential}
	}
	return u
}

// containerInMounts matches the source of /etc/hostname, which has the container's id even if its host name was set.
var containerInMounts = regexp.MustCompile(`/(overlay-)?containers/([0-9a-f]{12})[0-9a-f]{52}/(?:userdata/)?hostname /etc/hostname `)

// findContainer returns the container of a process that was started from outside. Whoever has a shell in the
// container needs no help to get in.
func (s process) findContainer() *Container {
	hasInit := s.parent == 1 && slices.Contains([]string{"docker-init", "podman-init", "tini", "catatonit", "dumb-init"}, s.parentName())
	if s.parent != 0 && !hasInit {
		return nil
	}
	c := &Container{User: fmt.Sprintf("%d:%d", s.uid, s.gid)}
	switch id := containerInMounts.FindStringSubmatch(s.read("proc/self/mountinfo")); {
	case s.getenv("KUBERNETES_SERVICE_HOST") != "":
		c.Tool, c.Namespace = kubectl, s.findNamespace()
		c.Name, _, _ = strings.Cut(s.host, ".")
	case id == nil:
		return nil
	case id[1] == "":
		c.Tool, c.Name = "docker", id[2]
	default:
		c.Tool, c.Name = "podman", id[2]
	}
	return c
}

var namespaceInResolver = regexp.MustCompile(`(?m)^search ([a-z0-9-]+)\.svc\.`)

// findNamespace returns the namespace of this pod, which need not have a service account's files.
func (s process) findNamespace() string {
	if found := namespaceInResolver.FindStringSubmatch(s.read("etc/resolv.conf")); found != nil {
		return found[1]
	}
	return ""
}
