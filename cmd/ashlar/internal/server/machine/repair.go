package machine

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/internal/atrest"
	"github.com/ashlar/ashlar/internal/draw"
	"github.com/ashlar/ashlar/internal/durablefile"
	"github.com/ashlar/ashlar/internal/hostport"
	"github.com/ashlar/ashlar/internal/metadamage"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// repair replaces a small file whose content follows from other files, so nothing is lost. Its name is relative to disk.
type repair struct {
	disk string
	store.Repair
}

func (r repair) path() string { return filepath.Join(r.disk, r.Name) }

func (r repair) String() string {
	if errors.Is(r.Cause, fs.ErrNotExist) {
		return r.path() + " is missing"
	}
	return r.path() + " is damaged"
}

// apply keeps the damaged file. A crash leaves the file damaged, missing or repaired.
func (r repair) apply() (err error) {
	if exists(r.path()) {
		_, err = metadamage.MoveAside(r.path())
	}
	if err == nil && !errors.Is(r.Cause, errBadCertificate) {
		err = replaceAsOwner(r.disk, r.path(), r.Content)
	}
	if err != nil {
		return protocol.Errorf(protocol.Disk, "%s, and cannot be replaced: %w", r, err)
	}
	return nil
}

// replaceAsOwner atomically makes a file on a disk, or a folder if content is nil. It never belongs to another user.
func replaceAsOwner(disk, path string, content []byte) error {
	fresh := path + ".repaired"
	err := errors.Join(os.RemoveAll(fresh), os.RemoveAll(fresh+durablefile.TempSuffix))
	if err == nil && content == nil {
		err = os.Mkdir(fresh, 0o700)
	} else if err == nil {
		err = durablefile.Replace(fresh, content)
	}
	if err == nil {
		err = giveToOwner(disk, fresh)
	}
	if err != nil {
		return err
	}
	return durablefile.Rename(fresh, path)
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// examineBlocks reads the small files of a disk's blockserver.
func (m *Machine) examineBlocks(d *disk, cluster protocol.ID) (seen protocol.Version, repairs []repair, err error) {
	keys := m.cfg.Keys
	if d.folder == nil {
		keys = atrest.Keys{}
	}
	c, err := store.Examine(d.file(blocksFolder), keys, cluster, certifiedNode(d))
	if err != nil || !c.Cluster.IsZero() && c.Cluster != cluster {
		return seen, nil, err
	}
	d.isLiveCopy.Store(!c.IsClean && d.isCopy())
	for _, r := range c.Repairs {
		r.Name = filepath.Join(blocksFolder, r.Name)
		repairs = append(repairs, repair{d.path, r})
	}
	return c.HighestSeen, repairs, nil
}

// errBadCertificate is repaired by moving the file aside. The machine then gets a new certificate.
var errBadCertificate = errors.New("the certificate does not match its key or its CA")

func (m *Machine) examineCertificates(d *disk) (repairs []repair) {
	check := func(name string, key *atrest.Key) {
		text, err := os.ReadFile(d.file(name))
		if err != nil {
			return
		}
		if text, err = key.OpenPEM(name, text); err == nil {
			_, err = tls.X509KeyPair(text, text)
		}
		chain := readChain(d.file(name))
		if !errors.Is(err, atrest.ErrLocked) && (err != nil || len(chain) < 2 || chain[0].CheckSignatureFrom(chain[1]) != nil || chain[1].CheckSignatureFrom(chain[1]) != nil) {
			repairs = append(repairs, repair{d.path, store.Repair{Name: name, Cause: errBadCertificate}})
		}
	}
	check(loginFile, d.key())
	if blocks, err := atrest.OpenFolder(atrest.Dir(filepath.Join(d.file(blocksFolder), blockKeysFolder)), m.cfg.Keys); err == nil {
		check(filepath.Join(blocksFolder, join.FileName), blocks.Key())
	}
	return repairs
}

// certifiedNode returns the identity in the certificate of a disk's blockserver; zero unless the CA of the disk's login
// has signed it.
func certifiedNode(d *disk) (id protocol.ID) {
	own, login := readChain(filepath.Join(d.file(blocksFolder), join.FileName)), readChain(d.file(loginFile))
	if len(own) > 0 && len(login) > 1 && len(own[0].URIs) > 0 && own[0].CheckSignatureFrom(login[1]) == nil {
		id, _ = protocol.ParseID(path.Base(own[0].URIs[0].Path))
	}
	return id
}

func readChain(file string) (chain []*x509.Certificate) {
	text, _ := os.ReadFile(file)
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil {
			chain = append(chain, cert)
		}
	}
	return chain
}

// unmarkedDisk is a folder with the files of a disk, but without a usable marker.
type unmarkedDisk struct {
	folder
	keyID   string
	cluster protocol.ID
	node    uint32
	meta    metaserver.Condition
}

// hasLostMarker reports whether f may be a disk whose marker is damaged or missing.
func (f folder) hasLostMarker() bool {
	return f.marker == nil && (protocol.KindOf(f.err) == protocol.Corrupt || f.err == nil && f.foreign != "") && f.isFormerDisk
}

// planMarkers returns new markers for the folders that have lost theirs. A folder is recognized by its blockserver or
// metaserver, and never by its path.
func (m *Machine) planMarkers(folders []folder) (repairs []repair, err error) {
	var unmarked []unmarkedDisk
	var copies []record
	for _, f := range folders {
		if f.marker != nil {
			copies = append(copies, f.marker.record)
		}
		if !f.hasLostMarker() {
			continue
		}
		keys, err := atrest.OpenFolder(atrest.Dir(f.path), m.cfg.Keys)
		if err != nil {
			return nil, err
		}
		u := unmarkedDisk{folder: f, keyID: keys.Key().ID()}
		blocks, _ := store.Examine(filepath.Join(f.path, blocksFolder), m.cfg.Keys, protocol.ID{}, protocol.ID{})
		u.meta, _ = metaserver.Folder{Dir: filepath.Join(f.path, metaFolder), Keys: m.cfg.Keys}.Examine(blocks.Cluster, false)
		u.cluster, u.node = cmp.Or(blocks.Cluster, u.meta.Cluster), uint32(blocks.Node)
		unmarked = append(unmarked, u)
	}
	if len(copies) == 0 {
		for _, saved := range recall(m.cfg.Memory) {
			isKnown := func(u unmarkedDisk) bool {
				return u.findIn(saved.record) != nil || saved.Cluster == u.cluster && saved.formerDisk(u.path) != nil
			}
			if slices.ContainsFunc(unmarked, isKnown) {
				copies = append(copies, saved.record)
			}
		}
	}
	if len(copies) == 0 {
		copies = append(copies, deriveRecord(unmarked))
	}
	newest := slices.MaxFunc(copies, func(a, b record) int { return cmp.Compare(a.Revision, b.Revision) })
	for _, u := range unmarked {
		e := u.findIn(newest)
		if e == nil || slices.ContainsFunc(folders, func(f folder) bool { return f.marker != nil && f.marker.Disk == e.ID }) {
			continue
		}
		text, err := newMarker(newest, e.ID, u.keyID).encode()
		if err != nil {
			return nil, err
		}
		repairs = append(repairs, repair{u.path, store.Repair{Name: markerFile, Content: text, Cause: cmp.Or(u.err, fs.ErrNotExist)}})
	}
	return repairs, nil
}

func (u unmarkedDisk) findIn(r record) *entry {
	for _, e := range r.Disks {
		if r.Cluster == u.cluster && (u.node != 0 && e.Node == u.node || u.meta.ID != "" && e.Meta.ID == u.meta.ID) {
			return &e
		}
	}
	return nil
}

// deriveRecord describes a machine whose record has no copy left, from its metadata. The result has no disks unless these
// are all that the metadata knows, because one that appears later would belong to another machine.
func deriveRecord(disks []unmarkedDisk) record {
	r := record{Revision: 1, Machine: draw.ID()}
	for _, u := range disks {
		e := entry{ID: fmt.Sprintf("%x", draw.Bytes(diskIDSize)), Path: u.path, Mount: u.mount, Node: u.node}
		if e.MetadataOnly = !exists(filepath.Join(u.path, blocksFolder)); !e.MetadataOnly {
			e.Slot = r.freeSlot()
		}
		for _, member := range u.meta.Metaservers {
			if member.GetId() == u.meta.ID {
				e.Meta = metaEntry{Number: r.freeMetaNumber(), ID: u.meta.ID}
				r.Cluster, r.Name, r.Host = u.cluster, member.GetMachine(), hostport.Host(member.GetClientAddress())
			}
		}
		r.Disks = append(r.Disks, e)
	}
	isComplete := r.Name != ""
	for _, u := range disks {
		isComplete = isComplete && u.cluster == r.Cluster
		for _, member := range u.meta.Metaservers {
			isComplete = isComplete && (member.GetMachine() != r.Name || slices.ContainsFunc(r.Disks, func(e entry) bool { return e.Meta.ID == member.GetId() }))
		}
		for i, n := range u.meta.Nodes {
			isHere := n.GetZone() == r.Name && n.GetState() != pb.NodeState_NODE_STATE_REMOVED
			isComplete = isComplete && (!isHere || slices.ContainsFunc(r.Disks, func(e entry) bool { return int(e.Node) == i+1 }))
		}
	}
	if !isComplete {
		return record{}
	}
	return r
}

// repairMarkers replaces lost markers, and inspects those folders again. No folder may be locked yet.
func (m *Machine) repairMarkers(folders []folder) error {
	if len(m.survey.late) > 0 || !slices.ContainsFunc(folders, folder.hasLostMarker) {
		return nil // a late disk may have the newest record
	}
	repairs, err := m.planMarkers(folders)
	if errors.Is(err, atrest.ErrLocked) {
		return err
	}
	for _, r := range repairs {
		d := &disk{path: r.disk}
		err := d.acquire()
		if err == nil {
			err = m.applyRepair(r)
		}
		d.release()
		if errors.Is(err, errInUse) {
			return err
		}
	}
	m.survey.inspect(folders)
	return nil
}

func (m *Machine) applyRepair(r repair) error {
	err := r.apply()
	if err != nil {
		m.log.Error("a file was not repaired", "error", err)
		return err
	}
	m.repaired = append(m.repaired, r.String())
	m.log.Warn("a file was rebuilt from the other files, and nothing is lost; check the disk", "fault", r.String())
	return nil
}
