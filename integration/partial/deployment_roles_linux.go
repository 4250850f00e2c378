package partial

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/integration/machines"
)

// shippedSettings is the folder of the settings files that the packages install, as seen from this package's tests.
const shippedSettings = "../../deploy/systemd"

// tokenRoles has the role of the token with which each program joins.
var tokenRoles = map[program]string{metaserver: "meta", blockserver: "block", gateway: "gateway"}

// separateRoles runs three metaservers, the blockservers and a gateway on a machine each, with TLS and keys. The first
// metaserver has the shipped settings. Every other server has only the line that the first one has printed for it. That
// line stays for all starts, with its token, as it does in a settings file.
type separateRoles struct {
	// invitation is what the first metaserver has printed.
	invitation string
}

func (d *separateRoles) start(s *Site) error {
	first, err := d.bootstrap(s)
	if err != nil {
		return err
	}
	if err := d.logIn(s); err != nil {
		return err
	}
	programs := slices.Concat(slices.Repeat([]program{metaserver}, seats-1), slices.Repeat([]program{blockserver}, s.cfg.Layout.Machines))
	for _, p := range append(programs, gateway) {
		h, err := s.addHost(p, s.firstBinary())
		if err != nil {
			return err
		}
		if err := d.configure(s, h); err != nil {
			return err
		}
		if err := s.startHost(h); err != nil {
			return err
		}
	}
	first.Args = slices.DeleteFunc(first.Args, func(word string) bool { return word == "--bootstrap" })
	return d.prepareStore(s)
}

func (d *separateRoles) bootstrap(s *Site) (*Host, error) {
	h, err := s.addHost(metaserver, s.firstBinary())
	if err != nil {
		return nil, err
	}
	if err := h.useShippedSettings(); err != nil {
		return nil, err
	}
	h.Args = []string{"--dir", h.folderOn(h.Drives[0]), "--listen", h.Name + machines.Domain, "--bootstrap"}
	h.SwitchOn()
	return h, s.Await("the invitation", func() error {
		d.invitation = h.Output()
		if d.findLine("login") == nil {
			return fmt.Errorf("%s has printed %q", h.Name, d.invitation)
		}
		return nil
	})
}

// useShippedSettings sets the variables that the settings file of the host's unit has from the start.
func (h *Host) useShippedSettings() error {
	settings, err := os.ReadFile(filepath.Join(shippedSettings, string(h.program)+".env"))
	for line := range strings.Lines(string(settings)) {
		if strings.HasPrefix(line, "ASHLAR_") {
			h.Env = append(h.Env, strings.TrimSpace(line))
		}
	}
	return err
}

// findLine returns the arguments of the printed line with this command, or nil.
func (d *separateRoles) findLine(command string) []string {
	for line := range strings.Lines(d.invitation) {
		words := strings.Fields(line)
		if len(words) > 0 && strings.Contains(words[0], "_TOKEN=") {
			_, token, _ := strings.Cut(words[0], "=")
			words = append(words[1:], "--token", token)
		}
		at := slices.Index(words, command)
		if at > 0 && words[0] == "ashlar" && slices.Contains(words, "--token") {
			return words[at+1:]
		}
	}
	return nil
}

func (d *separateRoles) logIn(s *Site) error {
	if _, err := s.addHost(noServer, s.firstBinary()); err != nil {
		return err
	}
	_, err := s.Command(append([]string{"login"}, d.findLine("login")...)...)
	return err
}

func (*separateRoles) prepareStore(s *Site) error {
	keyFile := filepath.Join(s.listLoggedIn()[0].Dir, "first.key")
	if err := os.WriteFile(keyFile, []byte(firstKey.ID+":"+firstKey.Secret+"\n"), 0o600); err != nil {
		return err
	}
	for _, args := range [][]string{{"cluster", "recovery-key"}, {"key", "import", keyFile, "--allow", "all:*"}, {"bucket", "create", Bucket}} {
		if _, err := s.Command(args...); err != nil {
			return err
		}
	}
	return nil
}

// configure fills in the placeholders of the printed line.
func (d *separateRoles) configure(s *Site, h *Host) error {
	line := d.findLine(string(h.program))
	if line == nil {
		return fmt.Errorf("the invitation has no line for `ashlar %s`: %s", h.program, d.invitation)
	}
	h.Args = nil
	for i, word := range line {
		switch {
		case word == "HOST":
			h.Args = append(h.Args, h.Name+machines.Domain)
		case word == "DIR":
			h.Args = append(h.Args, h.folderOn(h.Drives[0]))
			for _, further := range h.Drives[1:] {
				h.Args = append(h.Args, line[i-1], h.folderOn(further))
			}
		default:
			h.Args = append(h.Args, word)
		}
	}
	if h.program == gateway {
		// A cache would hide lost blocks.
		h.setFlags("--cache", "0", "--allow-http")
	}
	return nil
}

func (d *separateRoles) admit(s *Site, h *Host) error {
	if err := d.configure(s, h); err != nil {
		return err
	}
	token, err := s.Command("token", "create", "--role", tokenRoles[h.program])
	if err != nil {
		return err
	}
	s.giveToken(h, strings.TrimSpace(token))
	return nil
}

// giveToken also sets --join. The printed line names only the first metaserver, which may be the one that is replaced.
func (s *Site) giveToken(h *Host, token string) {
	var others []string
	for _, other := range without(s.listHosts(metaserver), h) {
		others = append(others, other.adminAddress())
	}
	h.setFlags("--join", strings.Join(others, ","), "--token", token)
}

func (*separateRoles) countSeats(*Site) int { return seats }

func (*separateRoles) countNodes(s *Site) int { return len(s.listHosts(blockserver)) }

// expect asks for everything, because each layout survives the loss of any server but its gateway.
func (*separateRoles) expect(s *Site, f Fault, p Part) Service {
	want := s.FullService()
	if f.Scope != OfDNS {
		want.Hosts = without(want.Hosts, p.Host)
	}
	return want
}
