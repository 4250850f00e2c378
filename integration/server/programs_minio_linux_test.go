//go:build scenarios

package server

import (
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/otherstores"
	"github.com/ashlar/ashlar/integration/tier"
)

// TestProgramsBesideMinIO reports how long S3 clients take with their default settings, on one folder. Run it alone.
func TestProgramsBesideMinIO(t *testing.T) {
	const rounds = 5
	tier.Need(t, tier.Release)
	stores := [2][]string{{ashlar, "minio"}, {otherstores.FindProgram(t, "minio")}}
	p := &programRuns{dir: makeFolderInMemory(t), seconds: map[string]*[2][]float64{}}
	p.writeFiles(t)
	for round := range rounds {
		for turn := range stores {
			p.store = (round + turn) % len(stores)
			t.Run(filepath.Base(stores[p.store][0]), func(t *testing.T) {
				p.t = t
				_, p.client = startAsMinIO(t, stores[p.store], t.TempDir())
				p.runJobs()
			})
		}
	}
	for _, job := range p.jobs {
		ours, theirs := slices.Sorted(slices.Values(p.seconds[job][0])), slices.Sorted(slices.Values(p.seconds[job][1]))
		if len(ours) < rounds || len(theirs) < rounds { // A round has failed, or lacks a program.
			continue
		}
		const median = rounds / 2
		t.Logf("| %s | %.2f | %.2f | %.1f | from %.2f and %.2f", job, ours[median], theirs[median], theirs[median]/ours[median], ours, theirs)
	}
}

// programRuns collects the times of each job, for Ashlar and for MinIO.
type programRuns struct {
	// dir has the clients' files.
	dir     string
	text    []byte
	jobs    []string
	seconds map[string]*[2][]float64

	t      *testing.T
	store  int
	client *s3test.Client
}

// makeFolderInMemory keeps the clients' files off the disk of the store.
func makeFolderInMemory(t *testing.T) string {
	dir, err := os.MkdirTemp("/dev/shm", "ashlar")
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(dir)) })
	return dir
}

func (p *programRuns) writeFiles(t *testing.T) {
	const sourceFiles, textSize = 1000, 32 << 20
	write := func(name string, content []byte) {
		must(t, os.MkdirAll(filepath.Dir(filepath.Join(p.dir, name)), 0o700))
		must(t, os.WriteFile(filepath.Join(p.dir, name), content, 0o600))
	}
	root, err := exec.Command("go", "env", "GOROOT").Output()
	must(t, err)
	source := os.DirFS(filepath.Join(strings.TrimSpace(string(root)), "src"))
	var names []string
	must(t, fs.WalkDir(source, ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() && strings.HasSuffix(name, ".go") {
			names = append(names, name)
		}
		return err
	}))
	step := len(names) / sourceFiles
	for i, name := range names {
		content, err := fs.ReadFile(source, name)
		must(t, err)
		if i%step == 0 && i/step < sourceFiles {
			write("source/"+name, content)
		}
		p.text = append(p.text, content[:min(len(content), textSize-len(p.text))]...)
	}
	for i := range 30 {
		write(fmt.Sprint("photos/", i), randomBytes(1<<20+i*(5<<20)/29))
	}
	write("large", randomBytes(256<<20))
}

func (p *programRuns) runJobs() {
	const bucket = otherstores.Bucket
	p.measureProgram("rclone sync, up", "rclone sync source store:"+bucket+"/source")
	p.measureProgram("rclone sync, down", "rclone sync store:"+bucket+"/source out")
	p.measureProgram("rclone delete", "rclone delete store:"+bucket+"/source")
	p.measureProgram("aws s3 sync", "aws s3 sync --quiet photos s3://"+bucket+"/photos")
	p.measureProgram("aws s3 cp, up", "aws s3 cp --quiet large s3://"+bucket+"/large")
	p.measureProgram("aws s3 cp, down", "aws s3 cp --quiet s3://"+bucket+"/large out/large")
	p.run("restic init")
	p.measureProgram("restic backup", "restic backup photos source")
	p.measureProgram("restic restore", "restic restore latest --target out")
	p.measure("PUTs of 1 KiB", func() { sendEach(p.t, p.client, http.MethodPut, "small", 100, 1, randomBytes(1<<10)) })
	p.measure("DELETEs", func() { sendEach(p.t, p.client, http.MethodDelete, "small", 100, 1, nil) })
	p.measure("PUTs of text", func() { sendEach(p.t, p.client, http.MethodPut, "text", 6, 1, p.text) })
	p.measure("GETs of text", func() { sendEach(p.t, p.client, http.MethodGet, "text", 6, 1, nil) })
	must(p.t, os.RemoveAll(filepath.Join(p.dir, "home")))
}

func (p *programRuns) measure(job string, work func()) {
	if p.seconds[job] == nil {
		p.jobs = append(p.jobs, job)
		p.seconds[job] = new([2][]float64)
	}
	p.seconds[job][p.store] = append(p.seconds[job][p.store], measureSeconds(work))
}

func (p *programRuns) measureProgram(job, line string) {
	p.measure(job, func() { p.run(line) })
	must(p.t, os.RemoveAll(filepath.Join(p.dir, "out")))
}

func (p *programRuns) run(line string) {
	words, endpoint := strings.Fields(line), p.client.Endpoint
	cmd := exec.CommandContext(p.t.Context(), otherstores.FindProgram(p.t, words[0]), words[1:]...)
	cmd.Dir = p.dir
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + filepath.Join(p.dir, "home"),
		"AWS_EC2_METADATA_DISABLED=true", "AWS_ENDPOINT_URL=" + endpoint, "AWS_DEFAULT_REGION=us-east-1",
		"AWS_ACCESS_KEY_ID=" + otherstores.KeyID, "AWS_SECRET_ACCESS_KEY=" + otherstores.Secret,
		"RCLONE_CONFIG_STORE_TYPE=s3", "RCLONE_CONFIG_STORE_PROVIDER=Minio", "RCLONE_CONFIG_STORE_ENDPOINT=" + endpoint,
		"RCLONE_CONFIG_STORE_ACCESS_KEY_ID=" + otherstores.KeyID, "RCLONE_CONFIG_STORE_SECRET_ACCESS_KEY=" + otherstores.Secret,
		"RESTIC_REPOSITORY=s3:" + endpoint + "/" + otherstores.Bucket + "/restic", "RESTIC_PASSWORD=" + otherstores.Secret,
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		p.t.Fatalf("%s: %v\n%s", line, err, out)
	}
}
