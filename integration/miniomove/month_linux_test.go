//go:build scenarios

package miniomove

import (
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/otherstores"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
)

// A month stands for a large volume with monthVolume bytes, of which Ashlar's reserve takes 7 %. What does not shrink with a
// volume, which is the metadata and its reserve, gets space beside that. Another file fills the rest of the file system.
const (
	monthVolume, monthFileSystem    = 256 << 20, 4400 << 20
	metadataReserve, metadataOnEach = 512 << 20, 72 << 20

	monthDays = 30
	// A day of the test takes a second, so the jobs wait for the move once it has lasted moveDays. Lifecycle rules spare the
	// logs that MinIO owns until the move ends, and with all of them overdue, the fullest volumes have more data than fits.
	moveDays = 3
	// The jobs keep so many backups and days of logs, and so many versions of each of documents.
	keptDays, keptVersions, documents = 8, 3, 4
)

var monthBuckets = []string{"backups", "documents", "logs"}

// month sends the same jobs to a MinIO, and to an Ashlar on a copy of its volume.
type month struct {
	*world
	twin *miniotest.Server
	// day counts from the first of MinIO's history. unit is the size of a backup.
	day, unit int
	// originals are MinIO's files on Ashlar's volume, until the operator has come.
	originals []string
	// wasWarned means that `ashlar doctor` has offered to free on an earlier day.
	wasWarned bool
	// freedOn is the day on which the operator has done so, or 0.
	freedOn int
}

func TestMonthWithoutAnOperator(t *testing.T) {
	tier.Need(t, tier.Full)
	cluster.SkipRaced(t)
	for layout, drives := range map[string]int{"one drive": 1, "one pool": 4} {
		for _, percent := range [][2]int{{30, 55}, {55, 85}} {
			t.Run(fmt.Sprint(layout, " from ", percent[0]), func(t *testing.T) {
				m := newMonth(t, drives, percent[0], percent[1])
				for range monthDays {
					m.runJobs()
					m.checkWarning()
					if m.freedOn > 0 && m.day == m.freedOn+moveDays {
						m.awaitState(ended)
					}
				}
				if m.freedOn == 0 {
					if !slices.Equal(m.listOriginals(), m.originals) {
						t.Error("MinIO's files have changed without a choice")
					}
					m.free() // It can be chosen at any time.
				}
				m.awaitState(ended)
				m.expireLogs()
				m.expectEqual(m.readAll(m.endpoint), m.readAll(m.twin.URL))
			})
		}
	}
}

func newMonth(t *testing.T, drives, least, most int) *month {
	config := miniotest.Config{Program: miniotest.Releases(t)[0], Drives: drives}
	m := &month{world: newEmptyWorld(t, config), twin: miniotest.Start(t, config)}
	percent := least + m.random.IntN(most-least+1)
	t.Logf("the volume is %d %% full", percent)
	// Backups take half of the data, and logs and documents a quarter each. On four drives, parity doubles that.
	m.unit = monthVolume * percent / 100 / max(drives/2, 1) / 2 / keptDays
	volumes := []*machines.Drive{m.mountVolume(m.twin), m.mountVolume(m.minio)}

	m.twin.Restart()
	for _, bucket := range monthBuckets {
		m.twin.Do(http.MethodPut, bucket, nil)
	}
	m.twin.Do(http.MethodPut, "documents?versioning", []byte("<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"))
	for range documents * keptVersions {
		m.runJobs()
	}
	m.twin.Stop()
	for i, folder := range m.twin.Folders {
		must(t, exec.Command("cp", "-a", folder+"/.", m.minio.Folders[i]).Run())
	}
	free := monthVolume*(100-7-percent)/100 + metadataReserve + drives*metadataOnEach
	for _, v := range volumes {
		must(t, exec.Command("sync", "-f", v.Dir).Run())
		must(t, v.Fill(int64(free)))
	}
	m.originals = m.listOriginals()
	m.twin.Restart()
	m.twin.Await("documents?versioning")
	m.start(m.minio.Folders...)
	t.Cleanup(m.logSpaceIfFailed)
	m.awaitState(ended, blocked)
	m.checkWarning()
	return m
}

// logSpaceIfFailed shows what takes the space, which the server's log does not say.
func (m *month) logSpaceIfFailed() {
	if !m.t.Failed() {
		return
	}
	for _, command := range [][]string{{"status"}, {"gc", "status"}} {
		out, _ := m.Command(command...).CombinedOutput()
		m.t.Logf("%s", out)
	}
}

// mountVolume gives a MinIO empty drives on one file system.
func (w *world) mountVolume(minio *miniotest.Server) *machines.Drive {
	if err := machines.MissingDrives(); err != nil {
		w.t.Skip(err)
	}
	minio.Stop()
	closeLater := func(d *machines.Drive, err error) *machines.Drive {
		must(w.t, err)
		w.t.Cleanup(func() {
			w.Kill()
			minio.Stop()
			_ = d.Close()
		})
		return d
	}
	if len(minio.Folders) == 1 {
		return closeLater(machines.NewQuickDrive(minio.Folders[0], monthFileSystem))
	}
	otherstores.FindProgram(w.t, "mkfs.btrfs")
	pool := closeLater(machines.NewPool(filepath.Join(w.t.TempDir(), "pool"), monthFileSystem))
	for _, folder := range minio.Folders {
		closeLater(pool.AddSubvolume(folder))
	}
	return pool
}

func (m *month) listOriginals() []string {
	return slices.Concat(m.find("[bdl]*/*/xl.meta"), m.find("[bdl]*/*/*/part.1"))
}

// runJobs does the work of one day. Lifecycle rules count whole days, so a rule with a past date expires each day's logs.
func (m *month) runJobs() {
	m.day++
	vary := func(size int) []byte { return noise(size*9/10 + m.random.IntN(size/5)) }
	m.upload(fmt.Sprintf("/backups/%02d", m.day), vary(m.unit))
	m.upload(fmt.Sprintf("/logs/%02d", m.day), vary(m.unit/2))
	document := fmt.Sprint(m.day % documents)
	m.upload("/documents/"+document, vary(m.unit*keptDays/2/documents/keptVersions))
	isDeleted := m.random.IntN(5) == 0
	for _, endpoint := range m.listEndpoints() {
		m.call(endpoint, http.MethodDelete, fmt.Sprintf("/backups/%02d", max(m.day-keptDays, 0)), nil)
		m.putRules(endpoint)
		if isDeleted {
			m.call(endpoint, http.MethodDelete, "/documents/"+fmt.Sprint((m.day+1)%documents), nil)
		}
		// The next document is pruned, so this also meets names that no upload has taken.
		versions := m.listVersions(endpoint, "documents", fmt.Sprint((m.day+1)%documents))
		for _, v := range versions[min(len(versions), keptVersions-1):] {
			m.call(endpoint, http.MethodDelete, "/documents/"+v.find("Key")+"?versionId="+v.find("VersionId"), nil)
		}
	}
	m.emptyTwinsTrash()
	if m.endpoint != "" && m.readProgress().State == ended {
		m.expireLogs()
	}
}

func (m *month) putRules(endpoint string) {
	var rules string
	for day := 0; day == 0 || day <= m.day-keptDays; day++ {
		rules += fmt.Sprintf("<Rule><ID>%02d</ID><Status>Enabled</Status><Filter><Prefix>%02[1]d</Prefix></Filter>"+
			"<Expiration><Date>2020-01-01T00:00:00Z</Date></Expiration></Rule>", day)
	}
	m.call(endpoint, http.MethodPut, "/logs?lifecycle", []byte("<LifecycleConfiguration>"+rules+"</LifecycleConfiguration>"))
}

// emptyTwinsTrash does what MinIO does every few minutes. Otherwise the deleted objects of the whole month fill its volume.
func (m *month) emptyTwinsTrash() {
	for _, folder := range m.twin.Folders {
		deleted, err := filepath.Glob(filepath.Join(folder, ".minio.sys/tmp/.trash/*"))
		must(m.t, err)
		for _, path := range deleted {
			_ = os.RemoveAll(path) // MinIO may be at work there.
		}
	}
}

func (m *month) listEndpoints() []string {
	if m.endpoint == "" {
		return []string{m.twin.URL}
	}
	return []string{m.twin.URL, m.endpoint}
}

func (w *world) try(endpoint, method, target string, body []byte) *s3test.Answer {
	u, err := url.Parse(target)
	must(w.t, err)
	header := http.Header{}
	if u.RawQuery != "" && body != nil {
		sum := md5.Sum(body)
		header.Set("Content-Md5", base64.StdEncoding.EncodeToString(sum[:]))
	}
	c := s3test.Client{Endpoint: endpoint, Key: rootKey, Unsigned: true}
	got, err := c.Do(w.t.Context(), s3test.Request{Method: method, Path: u.Path, Query: u.Query(), Header: header, Body: body})
	if err != nil { // A server that refuses an upload may close the connection before the body is sent.
		return &s3test.Answer{Status: http.StatusBadGateway, Body: []byte(err.Error())}
	}
	return got
}

func (w *world) call(endpoint, method, target string, body []byte) *s3test.Answer {
	w.t.Helper()
	got := w.try(endpoint, method, target, body)
	if got.Status >= http.StatusMultipleChoices {
		w.t.Fatalf("%s %s%s: %d %.500s", method, endpoint, target, got.Status, got.Body)
	}
	return got
}

// upload calls the operator if Ashlar refuses it. Nobody has to come a second time.
func (m *month) upload(path string, content []byte) {
	m.call(m.twin.URL, http.MethodPut, path, content)
	if m.endpoint == "" {
		return
	}
	logged := len(m.Log())
	got := m.try(m.endpoint, http.MethodPut, path, content)
	if got.Status == http.StatusOK {
		return
	}
	m.t.Logf("day %d: %s gets %d %.400s", m.day, path, got.Status, got.Body)
	lacksSpace := got.Status == http.StatusInsufficientStorage || got.Status == http.StatusBadGateway || got.Code() == "SlowDown"
	awaitsGarbage := got.Status == http.StatusServiceUnavailable && strings.Contains(m.Log()[logged:], "full until garbage is deleted")
	if !lacksSpace && !awaitsGarbage || !m.wasWarned {
		m.t.Fatal("that is no lack of space, or there was no warning")
	}
	if m.freedOn == 0 {
		if !slices.Equal(m.listOriginals(), m.originals) {
			m.t.Error("MinIO's files have changed without a choice")
		}
		m.free()
	}
	wait.Until(m.t, "the upload works again", func() bool { return m.try(m.endpoint, http.MethodPut, path, content).Status == http.StatusOK })
}

// findWarning returns what `ashlar doctor` says of the space, and the command that it offers to free MinIO's files.
func (w *world) findWarning() (what string, command []string) {
	var doctor struct {
		Findings []struct {
			Code, What string
			Steps      []advice.Step
		}
	}
	out, _ := w.Command("doctor", "-o", "json").Output() // The exit code says that the store is not well.
	must(w.t, json.Unmarshal(out, &doctor))
	for _, f := range doctor.Findings {
		isWarning := f.Code == advice.MoveBlocked.Code() || f.Code == advice.MinIOFilesRemain.Code()
		for _, step := range f.Steps {
			if isWarning && strings.Contains(f.What, "left for uploads") && strings.Contains(step.Command, " free") {
				return f.What, strings.Fields(step.Command)[1:]
			}
		}
	}
	return "", nil
}

func (w *world) awaitWarning() (what string, command []string) {
	w.t.Helper()
	wait.Until(w.t, "doctor offers to free MinIO's files", func() bool {
		what, command = w.findWarning()
		return command != nil
	})
	w.t.Log(what)
	return what, command
}

func (m *month) checkWarning() {
	if !m.wasWarned {
		what, _ := m.findWarning()
		m.wasWarned = what != ""
	}
}

func (m *month) free() {
	_, command := m.awaitWarning()
	m.t.Logf("day %d: the operator runs %s", m.day, command)
	m.Run(command...)
	m.freedOn = m.day
}

// listVersions returns the newest of each name first.
func (w *world) listVersions(endpoint, bucket, prefix string) []element {
	page := parseElement(w.call(endpoint, http.MethodGet, "/"+bucket+"?versions&prefix="+prefix, nil).Body)
	return slices.DeleteFunc(page.Children, func(e element) bool { return e.find("Key") == "" })
}

func (m *month) isExpired(bucket string, v element) bool {
	return bucket == "logs" && v.find("Key") <= fmt.Sprintf("%02d", m.day-keptDays)
}

// expireLogs stores the same rules again, which starts a scan. The last scan may have run before the move ended, and spared
// the names that MinIO still owned. The next one would follow after ten minutes.
func (m *month) expireLogs() {
	m.putRules(m.endpoint)
	wait.Until(m.t, "the old logs have expired", func() bool {
		return !slices.ContainsFunc(m.listVersions(m.endpoint, "logs", ""), func(v element) bool { return m.isExpired("logs", v) })
	})
}

// readAll returns the history of each name, without the logs that MinIO's scanner has not deleted yet.
func (m *month) readAll(endpoint string) map[string]string {
	histories := map[string]string{}
	for _, bucket := range monthBuckets {
		for _, v := range m.listVersions(endpoint, bucket, "") {
			switch path := "/" + bucket + "/" + v.find("Key"); {
			case m.isExpired(bucket, v):
			case v.XMLName.Local == "DeleteMarker":
				histories[path] += "marker "
			default:
				histories[path] += fmt.Sprintf("%x ", sha256.Sum256(m.call(endpoint, http.MethodGet, path+"?versionId="+v.find("VersionId"), nil).Body))
			}
		}
	}
	if len(histories) != 2*keptDays+documents {
		m.t.Errorf("%s has %d names", endpoint, len(histories))
	}
	return histories
}
