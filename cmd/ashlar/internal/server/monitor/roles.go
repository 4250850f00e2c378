package monitor

import (
	"cmp"
	"context"
	"crypto/sha256"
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

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/aside"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/control"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/text/namelist"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

const (
	// socketTimeout bounds a connection to a control socket.
	socketTimeout = time.Second
	// reportTimeout bounds the wait for a running server, which probes its disks and asks the metaservers.
	reportTimeout = readTimeout + 3*time.Second
	// shippedMetaFolder is --dir of ashlar-metaserver.service.
	shippedMetaFolder = "/var/lib/ashlar-meta/data"
)

// usualPorts are those at which clients reach each role.
var usualPorts = map[diagnosis.Role]string{diagnosis.Metaserver: "7400", diagnosis.Blockserver: "7420", diagnosis.Gateway: "7480"}

// Search says where to look for single roles.
type Search struct {
	// Memories are the folders in which users keep the records of their servers.
	Memories []string
	// Named are absolute folders. If there are any, only the servers in or below them count.
	Named []string
	// Volumes are folders in which there may be a server without a record.
	Volumes []string
}

// InspectRoles describes the single roles of this machine, the metaservers first.
func InspectRoles(ctx context.Context, s Search) []Report {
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
			paths[string(r.Role)+" "+r.Address] = r.File
		}
	}
	return paths
}

// ReadRoles returns the records of single roles in a memory folder, as far as it can read them. It blocks while their
// disk hangs.
func ReadRoles(memory string) (all []Record) {
	dir := filepath.Join(memory, roleFolder)
	files, _ := os.ReadDir(dir)
	for _, f := range files {
		if filepath.Ext(f.Name()) != ".json" {
			continue
		}
		if r := readRecord(filepath.Join(dir, f.Name())); r.Role != "" {
			r.isListening = mayListen(r.File)
			all = append(all, r)
		}
	}
	return all
}

// mayListen also is true if the disk hangs, because a connection changes the access time of the socket.
func mayListen(file string) bool {
	isListening, err := hung.Call(new(hung.Guard), socketTimeout, func() (bool, error) { return control.IsListening(file), nil })
	return isListening || err != nil
}

// NameRecord returns the file for the record of a single role. Two that can run at the same time get different ones.
func (s Start) NameRecord(memory string) string {
	key := s.Address
	if len(s.Folders) > 0 {
		key = slices.Min(s.Folders)
	}
	sum := sha256.Sum256([]byte(key))
	return filepath.Join(memory, roleFolder, fmt.Sprintf("%s-%x.json", s.Role, sum[:4]))
}

// isSameServer reports whether two starts are those of one server, unless both run.
func (s Start) isSameServer(other Start) bool {
	return s.Role == other.Role && (s.Role == diagnosis.Gateway || s.sharesFolder(other))
}

func (s Start) hasAddressOf(other Start) bool {
	return s.Role == other.Role && s.Address == other.Address && !strings.HasSuffix(s.Address, ":0")
}

// FindMember returns the record of the server that has served at this address on other folders, if these still have its
// files, and else the zero Record. It blocks while their disk hangs.
func (s Start) FindMember(memory string) Record {
	for _, r := range ReadRoles(memory) {
		hasFiles := func(dir string) bool { return HasFilesOf(r.Role, dir) }
		if r.hasAddressOf(s) && r.HasServed && !r.IsRemoved && !r.sharesFolder(s) && slices.ContainsFunc(r.Folders, hasFiles) {
			return r
		}
	}
	return Record{}
}

// NoteRefused records that a start on other folders has failed at the address of this server, unless it runs.
func (r Record) NoteRefused(folders []string, cause error) {
	if !r.isListening {
		r.Ending = Ending{Error: protocol.AsError(cause).Detail, RefusedFolders: folders}
		_ = r.Save() // only advice depends on it
	}
}

// ForgetCorrected deletes the records that end when this server serves: those of its address or its unit, and those of
// failed first starts by hand. If the cluster misses one of these servers, its own findings say so.
func (s Start) ForgetCorrected(memory string) {
	for _, r := range ReadRoles(memory) {
		hasSameUnit := r.Role == s.Role && r.Place.Unit != nil && s.Place.Unit != nil && r.Place.Unit.Name == s.Place.Unit.Name
		isFailedByHand := !r.HasServed && r.Place.Unit == nil
		isCorrected := r.hasAddressOf(s) || hasSameUnit || isFailedByHand
		if isCorrected && !r.isListening && r.File != s.NameRecord(memory) {
			_ = os.Remove(r.File) // the next start tries again
		}
	}
}

// FindFormerRuns returns the record of this role's last run, and the other files that its new record replaces.
func (s Start) FindFormerRuns(memory string) (former Record, obsolete []string) {
	file := s.NameRecord(memory)
	for _, r := range ReadRoles(memory) {
		isFailedAttempt := r.hasAddressOf(s) && !r.HasServed
		isReplaced := r.isSameServer(s) || isFailedAttempt || r.isAbandoned()
		if !isReplaced || r.isListening {
			continue
		}
		if r.sharesFolder(s) || r.File == file {
			former = r
		}
		if r.File != file {
			obsolete = append(obsolete, r.File)
		}
	}
	return former, obsolete
}

// readAllRecords returns the newest record first. It skips a folder on a disk that hangs.
func readAllRecords(memories []string) []Record {
	all := slices.Concat(callEach(new(hung.Guards), disks.Timeout, namelist.Merge(memories), ReadRoles)...)
	slices.SortStableFunc(all, func(a, b Record) int { return b.saved.Compare(a.saved) })
	return all
}

// listRecords returns one record for each server. The best evidence counts: a running process, the latest run, the
// settings of a unit, and at last the folders alone.
func (s Search) listRecords() (all []Record) {
	var stopped []Record
	for _, r := range readAllRecords(s.Memories) {
		if r.isListening {
			all = append(all, r)
		} else if !r.isAbandoned() {
			stopped = append(stopped, r)
		}
	}
	for _, r := range slices.Concat(stopped, listConfigured(), recognizeAll(firstOf(s.Named, s.Volumes))) {
		if !slices.ContainsFunc(all, func(known Record) bool { return known.isSameServer(r.Start) }) {
			all = append(all, r)
		}
	}
	if len(s.Named) == 0 {
		return all
	}
	return slices.DeleteFunc(all, func(r Record) bool { return !slices.ContainsFunc(r.Folders, s.names) })
}

func (s Search) names(dir string) bool {
	return slices.ContainsFunc(s.Named, func(named string) bool {
		return dir == named || strings.HasPrefix(dir, strings.TrimSuffix(named, string(filepath.Separator))+string(filepath.Separator))
	})
}

// recognizeAll joins the disks of one blockserver.
func recognizeAll(dirs []string) (all []Record) {
	type recognized struct {
		Start
		identity string
	}
	results := callEach(new(hung.Guards), disks.Timeout, dirs, func(dir string) (found []recognized) {
		for _, start := range Recognize(dir) {
			m, _ := readMarker(start.Role, start.Folders[0]) // the next look reports the error
			found = append(found, recognized{start, cmp.Or(m.Identity, start.Folders[0])})
		}
		return found
	})
	positions := map[string]int{}
	for _, one := range slices.Concat(results...) {
		if at, isKnown := positions[one.identity]; isKnown {
			all[at].Folders = append(all[at].Folders, one.Folders...)
			continue
		}
		positions[one.identity] = len(all)
		all = append(all, Record{Start: one.Start})
	}
	return all
}

// listConfigured returns the servers that the settings of the shipped units describe. A package installs the settings
// of all roles, so one counts only if it names an address or a disk.
func listConfigured() (all []Record) {
	for _, role := range []diagnosis.Role{diagnosis.Metaserver, diagnosis.Blockserver, diagnosis.Gateway} {
		unit, lookUp := advice.ReadRoleUnit(os.DirFS("/"), string(role))
		if cmp.Or(lookUp("--listen"), lookUp("--client-listen"), lookUp("--join"), lookUp("--bootstrap"), lookUp("--data")) == "" {
			continue
		}
		r := Record{Start: Start{Role: role, Place: advice.Place{Unit: unit}}, User: lookUpUser(unit.User), isConfigured: true}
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
func (r Record) report(ctx context.Context) Report {
	report, err := r.ask(ctx)
	if err == nil {
		return report
	}
	m := r.inspect(ctx, look{guards: new(hung.Guards), isOutside: true, checksLocks: true})
	m.IsFrozen = errors.Is(err, hung.ErrNoResponse)
	m.IsRunning = m.IsRunning || m.IsFrozen || r.isUnrecordedGateway(ctx)
	m.SetAside = new(aside.Meter).FindAll(m.ListWorkingFolders())
	got := r.readFromFolders(ctx, m)
	// This comes last, because an examination that takes too long keeps the folder locked until this process ends.
	if !m.IsRunning {
		r.examineMetaserver(&m, true)
	}
	report = newReport(m, got)
	report.IsUnconfirmed = r.isConfigured && !m.IsMember()
	return report
}

// ask returns hung.ErrNoResponse if the process does not respond. Its socket may be on a disk that hangs.
func (r Record) ask(ctx context.Context) (Report, error) {
	if !r.isListening {
		return Report{}, control.ErrNoServer
	}
	return hung.Call(new(hung.Guard), reportTimeout, func() (report Report, err error) {
		err = control.Call(ctx, r.File, PathReport, struct{}{}, &report)
		return report, err
	})
}

// isUnrecordedGateway reports whether a gateway runs at the address in a unit's settings. One of an earlier release has
// no record, and no gateway has a folder to lock.
func (r Record) isUnrecordedGateway(ctx context.Context) bool {
	if r.Role != diagnosis.Gateway || !r.isConfigured {
		return false
	}
	conn, err := (&net.Dialer{Timeout: connectTimeout}).DialContext(ctx, "tcp", r.Address)
	return err == nil && conn.Close() == nil
}

// completePlace adds what a record of the server cannot say: that this reader is root, and must not start it as root.
// It also finds the shipped unit by its user.
func (r Record) completePlace(m *diagnosis.Machine) {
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
func (r Record) readFromFolders(ctx context.Context, m diagnosis.Machine) reading {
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
		return connectAndRead(ctx, r.Role, r.ConfigureClient(files), true), nil
	})
	return got
}

// ConfigureClient is for a blockserver, or the folder of a stopped single role. It blocks while that disk hangs.
func (r Record) ConfigureClient(files trust.Files) client.Config {
	saved, _ := join.Load(files.Cert) // only a certificate from the cluster's CA comes with addresses
	// The server's own list is the newest. After a move, dead addresses in front of it would use up the time of a reading.
	return client.Config{Endpoints: slices.Concat(saved.Servers.Client, r.Peers, r.Endpoints), Cluster: r.Cluster, TLS: files}
}
