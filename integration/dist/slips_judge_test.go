//go:build scenarios

package dist_test

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/integration/wait"
)

const (
	// patience is how long a finding may take to pass by itself, before the operator follows it.
	patience = 10 * time.Second
	// mostFollowed bounds how often she follows doctor after one chapter.
	mostFollowed = 8
	// writeSeconds bounds a write that may fail.
	writeSeconds = "4"
)

// write stores a new object through S3. It keeps the content in the folder acknowledged if the store has taken it.
func (o *operator) write() error {
	o.objects++
	_, err := o.you.try(inSession(`mkdir -p acknowledged; head -c 50000 /dev/urandom >object
		`+signedCurl+`/kept/$1 --max-time `+writeSeconds+` --upload-file object; mv object acknowledged/$1`), fmt.Sprint(o.objects))
	return err
}

// judge ends a chapter. The cluster must become what the right lines alone would have made, with doctor's help at most.
func (o *operator) judge() {
	o.t.Helper()
	for attempt := 0; o.awaitWellOrFollow(attempt); attempt++ {
		if attempt == mostFollowed {
			o.t.Fatalf("doctor was followed %d times", attempt)
		}
	}
	o.awaitNoProblem("the gateway takes an object", o.write)
	o.you.must("cd; rm -rf read; ashlar cp -r ashlar://kept ./read; for name in $(ls acknowledged); do cmp acknowledged/$name read/$name; done")
	for _, h := range o.listHosts() {
		h.checkService()
	}
}

// awaitWellOrFollow returns when the cluster is as it should be and doctor is content, or when she has followed a finding.
func (o *operator) awaitWellOrFollow(attempt int) (hasFollowed bool) {
	o.t.Helper()
	began := time.Now()
	o.awaitNoProblem("the cluster is as it would be without slips, and doctor is content", func() error {
		problem, isPatient := o.compareCluster(), time.Since(began) < patience
		if problem != nil && isPatient {
			return problem
		}
		for _, f := range o.askDoctors() {
			problem = errors.Join(problem, errors.New(f.String()))
			hasFollowed = !isPatient && o.followFinding(f, attempt)
			if hasFollowed {
				return nil
			}
		}
		return problem
	})
	return hasFollowed
}

// awaitNoProblem logs the last problem, also if that has passed.
func (o *operator) awaitNoProblem(what string, findProblem func() error) {
	o.t.Helper()
	var last error
	began := time.Now()
	isReached := wait.For(func() bool {
		check(o.t, o.ctx.Err())
		problem := findProblem()
		last = cmp.Or(problem, last)
		return problem == nil
	})
	if !isReached {
		o.t.Fatalf("did not happen within %v: %s: %v", wait.Limit, what, last)
	}
	if last != nil {
		o.t.Logf("waited %.0f s, because %v", time.Since(began).Seconds(), last)
	}
}

// byDisk hides what `ashlar server` chooses itself: the ports of further disks, and the folder on a disk.
var byDisk = strings.NewReplacer(":7401", ":7400", ":7402", ":7400", ":7421", ":7420", ":7422", ":7420", "/blocks", "")

// compareCluster compares the cluster's servers and disks with those that the machines should have.
func (o *operator) compareCluster() error {
	var want []string
	for _, h := range o.listHosts() {
		if h.role == "metaserver" || h.role == "server" {
			want = append(want, fmt.Sprintf("metaserver %s:7400, voter, responds: true, encrypted: %t", h.reachedAt(), o.isEncrypted))
		}
		for _, folder := range h.folders {
			want = append(want, fmt.Sprintf("node %s:7420, up, %s, works, encrypted: %t", h.reachedAt(), folder, o.isEncrypted))
		}
	}
	got, err := o.describeCluster()
	for i := range got {
		if len(o.listHosts("server")) > 0 {
			got[i] = byDisk.Replace(got[i])
		}
	}
	slices.Sort(want)
	slices.Sort(got)
	if err == nil && !slices.Equal(got, want) {
		return fmt.Errorf("the cluster has\n%s\nand should have\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	return err
}

// clusterStatus is a part of what `ashlar status -o json` prints.
type clusterStatus struct {
	AtRisk      int `json:"at_risk_blocks"`
	Metaservers []struct {
		Address          string `json:"client_address"`
		Role, Encryption string
		Answers          bool
	}
	Blockservers []struct {
		Node           int
		Address, State string
		Reachable      bool
	}
}

// listedDisk is a part of what `ashlar disk list -o json` prints.
type listedDisk struct {
	Node                          int
	Disk, Path, State, Encryption string
}

// ask runs a command on the operator's machine, and decodes its JSON.
func (o *operator) ask(command string, into any) error {
	text, err := o.you.try("ashlar " + command + " --output json")
	if invalid := json.Unmarshal([]byte(text), into); invalid != nil {
		return errors.Join(err, invalid)
	}
	return nil
}

func (o *operator) describeCluster() (parts []string, err error) {
	var status clusterStatus
	var disks []listedDisk
	if err := errors.Join(o.ask("status", &status), o.ask("disk list", &disks)); err != nil {
		return nil, err
	}
	if status.AtRisk > 0 {
		parts = append(parts, "blocks at risk")
	}
	for _, m := range status.Metaservers {
		role := strings.Replace(m.Role, "leader", "voter", 1)
		parts = append(parts, fmt.Sprintf("metaserver %s, %s, responds: %t, encrypted: %t", m.Address, role, m.Answers, m.Encryption != ""))
	}
	for _, n := range status.Blockservers {
		if !n.Reachable && n.State != "removed" {
			parts = append(parts, fmt.Sprintf("node %s, %s, does not respond", n.Address, n.State))
		}
		for _, d := range disks {
			if d.Node == n.Node {
				parts = append(parts, fmt.Sprintf("node %s, %s, %s, %s, encrypted: %t", n.Address, n.State, d.Path, d.State, d.Encryption != ""))
			}
		}
	}
	return parts, nil
}

// readSettings returns the enabled units and the settings of all roles.
func (h *host) readSettings() string {
	h.t.Helper()
	return h.must("find /etc/systemd/system -type l -name 'ashlar-*'; grep -h '^[^#]' /etc/ashlar/{server,metaserver,blockserver,s3}.env")
}

// listRunning returns the units whose servers have started.
func (h *host) listRunning() string {
	h.t.Helper()
	return h.must("systemctl list-units --plain --no-legend --state running 'ashlar-*' | cut -d ' ' -f 1")
}

// forOneStart finds the flags that no settings file may keep.
var forOneStart = regexp.MustCompile(`(?m)^ASHLAR_\w+?_(BOOTSTRAP|TOKEN|FORMAT|ACCEPT_LOSS|RECOVER\w+|RESTORE_\w+|OLD_ROOT_KEY\w+)=`)

// checkService checks that only the machine's own unit is enabled and runs, with the flags of the right lines, and that
// its user owns all of its files.
func (h *host) checkService() {
	h.t.Helper()
	unit, settings := h.unit()+".service", h.readSettings()
	if running := h.listRunning(); running != unit {
		h.t.Errorf("%s runs %q, and should run %s", h.name, running, unit)
	}
	if enabled := regexp.MustCompile(`ashlar-\w+\.service`).FindAllString(settings, -1); !slices.Equal(enabled, []string{unit}) {
		h.t.Errorf("%s starts %v at boot, and should start %s", h.name, enabled, unit)
	}
	if kept := forOneStart.FindString(settings); kept != "" {
		h.t.Errorf("%s has kept %s", h.name, kept)
	}
	for _, flag := range []string{"listen", "data", "join", "cache"} {
		setting := strings.ToUpper("ashlar_"+h.role+"_"+flag) + "=" + h.flags[flag]
		if h.flags[flag] != "" && !slices.Contains(strings.Split(settings, "\n"), setting) {
			h.t.Errorf("%s lacks %s among\n%s", h.name, setting, settings)
		}
	}
	folders := h.folders
	if h.role == "metaserver" {
		folders = []string{metaDisk + "/data"}
	}
	// The service needs nothing of a folder that a refusal has told the operator to set aside.
	const findForeign = `find "${@:2}" -ignore_readdir_race -name lost+found -prune -o -name '.other-*' -prune -o ! -user $1 -print`
	if len(folders) == 0 {
		return
	}
	if foreign := h.must(findForeign, append([]string{users[h.role]}, folders...)...); foreign != "" {
		h.t.Errorf("on %s, these files do not belong to the service:\n%s", h.name, foreign)
	}
}
