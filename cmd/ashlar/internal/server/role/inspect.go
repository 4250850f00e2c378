package role

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/aside"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/control"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/internal/advice"
	"github.com/ashlar/ashlar/internal/hung"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

const (
	// reportTimeout bounds the wait for a running server, which probes its disks and asks the metaservers.
	reportTimeout = readTimeout + 3*time.Second
	// forgetAfter is how long a failed start by hand is reported, if that server has never served.
	forgetAfter = time.Hour
	// shippedMetaFolder is --dir of ashlar-metaserver.service.
	shippedMetaFolder = "/var/lib/ashlar-meta/data"
)

// usualPorts are those at which clients reach each role.
var usualPorts = map[diagnosis.Role]string{diagnosis.Metaserver: "7400", diagnosis.Blockserver: "7420", diagnosis.Gateway: "7480"}

// Search says where to look for single roles.
type Search struct {
	// Memories are folders like Config.Memory.
	Memories []string
	// Named are absolute folders. If there are any, only the servers in or below them count.
	Named []string
	// Volumes are folders in which there may be a server without a record.
	Volumes []string
}

// Inspect describes the single roles of this machine, the metaservers first. It changes no content. It does not wait
// for a disk that hangs, but the process cannot end until that responds.
func Inspect(ctx context.Context, s Search) []Report {
	records := s.listRecords()
	reports := make([]Report, len(records))
	var asking sync.WaitGroup
	for i, r := range records {
		asking.Go(func() {
			reports[i] = r.report(ctx)
			r.completePlace(&reports[i].Machine)
		})
	}
	asking.Wait()
	// The user of one role sees the settings of the others, but not their folders.
	if visible := slices.DeleteFunc(slices.Clone(reports), Report.isHidden); len(visible) > 0 {
		reports = visible
	}
	order := []diagnosis.Role{diagnosis.Metaserver, diagnosis.Blockserver, diagnosis.Gateway}
	slices.SortStableFunc(reports, func(a, b Report) int {
		return slices.Index(order, a.Machine.Role) - slices.Index(order, b.Machine.Role)
	})
	return reports
}

func (r Report) isHidden() bool {
	return r.IsUnconfirmed && slices.ContainsFunc(r.Machine.Disks, func(d diagnosis.Disk) bool { return d.Fault == diagnosis.Hidden })
}

// ListRunning returns the paths at which package control reaches the running single roles, by their descriptions.
func ListRunning(memories ...string) map[string]string {
	paths := map[string]string{}
	for _, r := range readAllRecords(memories) {
		if r.isListening {
			paths[string(r.Role)+" "+r.Address] = r.file
		}
	}
	return paths
}

// readAllRecords returns the newest record first. It skips a folder on a disk that hangs.
func readAllRecords(memories []string) (all []record) {
	results := make([][]record, len(memories))
	var reading sync.WaitGroup
	for i, memory := range memories {
		if memory != "" && slices.Index(memories, memory) == i {
			reading.Go(func() {
				results[i], _ = hung.Call(new(hung.Guard), disks.Timeout, func() ([]record, error) { return readRecords(memory), nil })
			})
		}
	}
	reading.Wait()
	return slices.SortedStableFunc(slices.Values(slices.Concat(results...)), func(a, b record) int { return b.saved.Compare(a.saved) })
}

// listRecords returns one record for each server. The best evidence counts: a running process, the latest run, the
// settings of a unit, and at last the folders alone.
func (s Search) listRecords() (all []record) {
	var stopped []record
	for _, r := range readAllRecords(s.Memories) {
		if r.isListening {
			all = append(all, r)
		} else if !r.isAbandoned() {
			stopped = append(stopped, r)
		}
	}
	for _, r := range slices.Concat(stopped, listConfigured(), recognizeAll(firstOf(s.Named, s.Volumes))) {
		if !slices.ContainsFunc(all, func(known record) bool { return known.isSameServer(r.Start) }) {
			all = append(all, r)
		}
	}
	all = markMistyped(all)
	if len(s.Named) == 0 {
		return all
	}
	return slices.DeleteFunc(all, func(r record) bool { return !slices.ContainsFunc(r.Folders, s.names) })
}

// markMistyped finds servers whose address was taken by a start on other folders. It leaves out such a start if that has
// failed, because its own steps would complete the mistake.
func markMistyped(all []record) (kept []record) {
	isMistake := make([]bool, len(all))
	for i, later := range all {
		for j := i + 1; j < len(all); j++ {
			former := &all[j]
			if former.Role == later.Role && former.Address == later.Address && former.HasServed && len(later.Folders) > 0 {
				former.laterFolders = later.Folders
				isMistake[i] = !later.HasServed && later.Error != ""
			}
		}
		if !isMistake[i] {
			kept = append(kept, later)
		}
	}
	return kept
}

// isAbandoned reports whether the record is that of an attempt by hand that nobody has repeated.
func (r record) isAbandoned() bool {
	return !r.HasServed && r.Place.Unit == nil && time.Since(r.saved) > forgetAfter
}

func (s Search) names(dir string) bool {
	return slices.ContainsFunc(s.Named, func(named string) bool {
		return dir == named || strings.HasPrefix(dir, strings.TrimSuffix(named, string(filepath.Separator))+string(filepath.Separator))
	})
}

// recognizeAll joins the disks of one blockserver.
func recognizeAll(dirs []string) (all []record) {
	type recognized struct {
		Start
		identity string
	}
	results := make([][]recognized, len(dirs))
	var looking sync.WaitGroup
	for i, dir := range dirs {
		looking.Go(func() {
			results[i], _ = hung.Call(new(hung.Guard), disks.Timeout, func() (found []recognized, _ error) {
				for _, start := range Recognize(dir) {
					m, _ := readMarker(start.Role, start.Folders[0]) // the next look reports the error
					found = append(found, recognized{start, cmp.Or(m.Identity, start.Folders[0])})
				}
				return found, nil
			})
		})
	}
	looking.Wait()
	positions := map[string]int{}
	for _, one := range slices.Concat(results...) {
		if at, isKnown := positions[one.identity]; isKnown {
			all[at].Folders = append(all[at].Folders, one.Folders...)
			continue
		}
		positions[one.identity] = len(all)
		all = append(all, record{Start: one.Start})
	}
	return all
}

// listConfigured returns the servers that the settings of the shipped units describe. A package installs the settings
// of all roles, so one counts only if it names an address or a disk.
func listConfigured() (all []record) {
	for _, role := range []diagnosis.Role{diagnosis.Metaserver, diagnosis.Blockserver, diagnosis.Gateway} {
		unit, lookUp := advice.ReadRoleUnit(os.DirFS("/"), string(role))
		if cmp.Or(lookUp("--listen"), lookUp("--client-listen"), lookUp("--join"), lookUp("--bootstrap"), lookUp("--data")) == "" {
			continue
		}
		r := record{Start: Start{Role: role, Place: advice.Place{Unit: unit}}, User: lookUpUser(unit.User), isConfigured: true}
		r.Join, r.Endpoints = splitList(lookUp("--join")), splitList(lookUp("--metaservers"))
		r.Address = cmp.Or(lookUp("--listen"), "127.0.0.1")
		if _, _, err := net.SplitHostPort(r.Address); err != nil {
			r.Address = net.JoinHostPort(r.Address, usualPorts[role])
		}
		if role == diagnosis.Metaserver {
			r.Folders = []string{cmp.Or(lookUp("--dir"), shippedMetaFolder)}
		}
		for _, folder := range splitList(lookUp("--data")) {
			path, _, _ := strings.Cut(folder, "=")
			r.Folders = append(r.Folders, filepath.Clean(path))
		}
		all = append(all, r)
	}
	return all
}

func splitList(list string) []string {
	return strings.FieldsFunc(list, func(c rune) bool { return c == ',' })
}

func lookUpUser(name string) *disks.Owner {
	u, err := user.Lookup(name)
	if err != nil {
		return nil
	}
	uid, _ := strconv.Atoi(u.Uid)
	gid, _ := strconv.Atoi(u.Gid)
	return &disks.Owner{UID: uid, GID: gid}
}

// report asks the process, or else looks at its folders.
func (r record) report(ctx context.Context) Report {
	report, err := r.ask(ctx)
	if err == nil {
		return report
	}
	m := r.inspect(ctx, look{probesAll: true, isOutside: true, guards: new(hung.Guards)})
	m.IsFrozen = errors.Is(err, hung.ErrNoResponse)
	m.IsRunning = m.IsRunning || m.IsFrozen || r.isUnrecordedGateway(ctx)
	m.SetAside = new(aside.Meter).FindAll(m.ListWorkingFolders())
	got := r.readFromFolders(ctx, m)
	// This comes last, because an examination that takes too long keeps the folder locked until this process ends.
	if !m.IsRunning {
		r.findDamage(&m, true)
	}
	report = newReport(m, got)
	report.IsUnconfirmed = r.isConfigured && !m.IsMember()
	return report
}

// ask returns hung.ErrNoResponse if the process does not respond. Its socket may be on a disk that hangs.
func (r record) ask(ctx context.Context) (Report, error) {
	if !r.isListening {
		return Report{}, control.ErrNoServer
	}
	return hung.Call(new(hung.Guard), reportTimeout, func() (report Report, err error) {
		err = control.Call(ctx, r.file, pathReport, struct{}{}, &report)
		return report, err
	})
}

// isUnrecordedGateway reports whether a gateway runs at the address in a unit's settings. One of an earlier release has
// no record, and no gateway has a folder to lock.
func (r record) isUnrecordedGateway(ctx context.Context) bool {
	if r.Role != diagnosis.Gateway || !r.isConfigured {
		return false
	}
	conn, err := (&net.Dialer{Timeout: connectTimeout}).DialContext(ctx, "tcp", r.Address)
	return err == nil && conn.Close() == nil
}

// completePlace adds what a record of the server cannot say: that this reader is root, and must not start it as root.
// It also finds the shipped unit by its user.
func (r record) completePlace(m *diagnosis.Machine) {
	var user disks.Owner
	_, err := fmt.Sscanf(m.User, "%d:%d", &user.UID, &user.GID)
	if err != nil || user.UID == 0 || m.Place.Container != nil {
		return
	}
	m.Place = m.Place.WithOwner(user.UID, user.GID)
	unit, _ := advice.ReadRoleUnit(os.DirFS("/"), string(r.Role))
	if ofUnit := lookUpUser(unit.User); m.Place.Unit == nil && ofUnit != nil && ofUnit.UID == user.UID {
		m.Place.Unit = unit
	}
}

// readFromFolders asks the metaservers with the certificate in a folder. That fails if the folder is encrypted.
func (r record) readFromFolders(ctx context.Context, m diagnosis.Machine) reading {
	if m.Cluster.IsZero() {
		return reading{}
	}
	r.Cluster = m.Cluster
	if r.Role == diagnosis.Metaserver {
		r.Peers = slices.DeleteFunc(slices.Clone(m.Peers), func(address string) bool { return slices.Contains(r.Join, address) })
	}
	got, _ := hung.Call(new(hung.Guard), readTimeout, func() (reading, error) {
		var files trust.Files
		for _, d := range m.Disks {
			if path := filepath.Join(d.Path, join.FileName); d.Fault != diagnosis.Hung && disks.Exists(path) {
				files = join.Names(path)
			}
		}
		return connectAndRead(ctx, r.Role, configureClient(r, files)), nil
	})
	return got
}

func readEndpoints(files trust.Files) []string {
	saved, _ := join.Load(files.Cert) // only a certificate from the cluster's CA comes with addresses
	return saved.Servers.Client
}
