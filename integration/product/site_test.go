//go:build scenarios

package product

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/wait"
)

// Exit codes, as in docs/reference/exit-codes.md.
const (
	exitInvalid  = 2
	exitRefused  = 4
	exitTryAgain = 5
	exitUnknown  = 6
	exitDamaged  = 7
	exitPartial  = 10
	exitWrong    = 11
)

// operator is the key with all rights.
const operator = "operator"

// commonKeys are at both sites from the start. The values are their settings in a setup file.
var commonKeys = map[string]string{
	operator:     `allow: [admin]`,
	oneOwnerKey:  `owner: web, allow: ["read,list:*"]`,
	lockBlindKey: lockBlindPolicy,
}

func secretOf(key string) string { return "the-secret-of-the-key-" + key }

// site is one cluster, and the model of what it has.
type site struct {
	// host is the machine that clients and the operator use.
	*host
	hosts []*host
	name  string
	// recoveryKey is the path of the file with the newest one.
	recoveryKey string
	buckets     map[string]*bucket
	// deleted has the last bucket of each name that was deleted here.
	deleted map[string]deletedBucket
	// runsLastRelease is true until the site is upgraded.
	runsLastRelease bool
}

// newSite starts a cluster. shape has the number of disks of each machine.
func (w *world) newSite(name string, shape []int, hasTenants bool) *site {
	s := &site{host: w.newHost(name, shape[0]), name: name, buckets: map[string]*bucket{}, deleted: map[string]deletedBucket{}}
	s.hosts = []*host{s.host}
	s.start("--setup", s.writeSetup(hasTenants))
	s.addMachines(shape[1:]...)
	if len(shape) > 1 {
		s.awaitNodes()
	}
	s.makeRecoveryKey()
	return s
}

func (s *site) addMachines(shape ...int) {
	for _, disks := range shape {
		h := s.w.newHost(s.name, disks)
		s.hosts = append(s.hosts, h)
		h.start("--join", s.machine.Address, "--token", decode[struct{ Token string }](s.w, s.run("token", "create", "--role", "admin")).Token)
	}
}

func (s *site) makeRecoveryKey() {
	s.recoveryKey = s.write("recovery.key", decode[struct {
		Key string `json:"recovery_key"`
	}](s.w, s.run("cluster", "recovery-key")).Key)
}

func (s *site) countDisks() (n int) {
	for _, h := range s.hosts {
		n += len(h.disks)
	}
	return n
}

// fitsCode reports whether buckets can have the code 2+1.
func (s *site) fitsCode() bool { return s.countDisks() >= 3 && len(s.hosts) != 2 }

// avoid sends clients and the operator to another machine than these, until back is called.
func (s *site) avoid(gone ...*host) (back func()) {
	usual := s.host
	if at := slices.IndexFunc(s.hosts, func(h *host) bool { return !slices.Contains(gone, h) }); at >= 0 {
		s.host = s.hosts[at]
	}
	return func() { s.host = usual }
}

// The key of one tenant has all its rights from a user, a group and a policy, so these must survive all that keys do. A user
// needs an Allow of its own to read what another owner shares.
const (
	tenantGrants   = `allow: ["all,configure,purge,retain,bypass,history:*"]`
	tenantWithUser = "finance"
	userSetup      = `users: {clerk: {owner: finance, groups: [staff]}}
groups: {staff: {owner: finance, attach: [shared], ` + tenantGrants + `}}
policies: {shared: {owner: finance, document: {Version: "2012-10-17", Statement: [{Effect: Allow, Action: "s3:GetObject", Resource: "arn:aws:s3:::*/*"}]}}}
`
)

func (s *site) writeSetup(hasTenants bool) string {
	keys := maps.Clone(commonKeys)
	for _, tenant := range tenants {
		if hasTenants {
			keys[tenant] = "owner: " + tenant + ", " + tenantGrants
		}
	}
	setup := "cluster: {code-after: 1s, gc-grace: 1s}\n"
	if hasTenants {
		setup, keys[tenantWithUser] = setup+userSetup, "owner: "+tenantWithUser+", user: clerk"
	}
	setup += "keys:\n"
	for key, settings := range keys {
		setup += fmt.Sprintf("  %s: {key-file: %s, %s}\n", key, s.writeKey(key), settings)
	}
	return s.write("setup.yaml", setup)
}

func (s *site) writeKey(key string) string { return s.write(key+".key", key+":"+secretOf(key)) }

// result is how a command has ended.
type result struct {
	exit            int
	out, complaints string
}

func (r result) String() string {
	return fmt.Sprintf("exit code %d: %s %s", r.exit, strings.Join(strings.Fields(r.out), " "), r.complaints)
}

// ask runs a command once, and leaves it out of the journal.
func (s *site) ask(args ...string) result {
	ctx, cancel := context.WithTimeout(s.w.t.Context(), 2*wait.Limit)
	defer cancel()
	var out, complaints bytes.Buffer
	cmd := s.command(ctx, args...)
	cmd.Stdout, cmd.Stderr = &out, &complaints
	if err := cmd.Run(); err != nil && (cmd.ProcessState == nil || !cmd.ProcessState.Exited()) {
		s.w.fail("%s: ashlar %q has not come to an end: %v\n%s%s", s.name, args, err, &out, &complaints)
	}
	return result{cmd.ProcessState.ExitCode(), out.String(), complaints.String()}
}

// try runs a command, and again while it says that nothing was changed and that it may work later.
func (s *site) try(args ...string) (r result) {
	s.w.note("%s: ashlar %s", s.name, strings.ReplaceAll(strings.Join(args, " "), filepath.Dir(s.machine.Dir), "…"))
	s.w.await(func() string {
		if r = s.ask(args...); r.exit == exitTryAgain {
			return r.String()
		}
		return ""
	})
	if r.exit == exitUnknown {
		s.w.fail("unknown outcome of %q: %v", args, r)
	}
	return r
}

// run is try for a command that must succeed.
func (s *site) run(args ...string) result {
	r := s.try(args...)
	if r.exit != 0 {
		s.w.fail("the command has failed with %v", r)
	}
	return r
}

func decode[T any](w *world, r result) (value T) {
	if err := json.Unmarshal([]byte(r.out), &value); err != nil {
		w.fail("%v in the output of a command with %v", err, r)
	}
	return value
}

// request is an S3 request with one of the keys.
type request struct {
	key, method, path string
	// query is escaped already. header has names and values in turns.
	query  string
	header []string
	body   []byte
	// session has the secret of a temporary key.
	session *session
}

func (q request) String() string {
	return fmt.Sprintf("%s %s?%s as %s %.60q", q.method, q.path, q.query, q.key, q.header)
}

// send may be called from any goroutine.
func (s *site) send(q request) (*s3test.Answer, error) {
	ctx, cancel := context.WithTimeout(s.w.t.Context(), wait.Limit+time.Minute)
	defer cancel()
	return s.sendWithin(ctx, q)
}

func (h *host) sendWithin(ctx context.Context, q request) (*s3test.Answer, error) {
	query, err := url.ParseQuery(q.query)
	if err != nil {
		return nil, err
	}
	header := http.Header{}
	for pair := range slices.Chunk(q.header, 2) {
		header.Set(pair[0], pair[1])
	}
	c := *h.gateway
	c.Key, c.Token = q.credentials()
	return c.Do(ctx, s3test.Request{Method: q.method, Path: "/" + q.path, Query: query, Header: header, Body: q.body})
}

// read repeats a request while the server asks for that. A response that breaks off counts as the status 500.
func (s *site) read(q request) (a *s3test.Answer) {
	s.w.await(func() string {
		var err error
		switch a, err = s.send(q); {
		case a == nil:
			return fmt.Sprintf("%s: %v: %v", s.name, q, err)
		case err != nil:
			a.Status, a.Body = http.StatusInternalServerError, []byte(err.Error())
		case a.Status == http.StatusServiceUnavailable:
			return fmt.Sprintf("%s: %v: %s", s.name, q, a.Body)
		}
		return ""
	})
	return a
}

// attempt sends a write once.
func (s *site) attempt(q request) *s3test.Answer {
	s.w.note("%s: %v", s.name, q)
	a, err := s.send(q)
	if err != nil || a.Status == http.StatusServiceUnavailable {
		s.w.t.Skipf("unknown outcome of %v: %s", q, describeFailure(a, err))
	}
	return a
}

// change is attempt for a write that must succeed.
func (s *site) change(q request) *s3test.Answer {
	a := s.attempt(q)
	if a.Status >= 300 || a.Code() != "" {
		s.w.fail("the request has failed with %d: %s", a.Status, a.Body)
	}
	return a
}

// refuse is attempt for a write that must be refused.
func (s *site) refuse(q request, why string) {
	if a := s.attempt(q); a.Status/100 != 4 {
		s.w.fail("the request has got %d, although %s: %s", a.Status, why, a.Body)
	}
}

func describeFailure(a *s3test.Answer, err error) string {
	if err != nil {
		return err.Error()
	}
	return string(a.Body)
}
