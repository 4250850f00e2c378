//go:build scenarios

package s3suite

import (
	"encoding/xml"
	"flag"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
)

var (
	suite  = flag.String("suite", "", "`path` of a clone of github.com/ceph/s3-tests")
	python = flag.String("python", "", "`directory` that keeps the suite's Python packages for the next run")
	only   = flag.String("only", "", "`expression` that chooses some of the tests, as -k of pytest does")
)

const (
	listFile = "tests.txt"
	region   = "here"
)

// leftOut has the marks of tests that are about things beside S3, or that other stores fail too.
var leftOut = strings.Fields(`auth_aws2 fails_on_aws fails_on_rgw fails_on_s3 appendobject bucket_logging bucket_logging_cleanup
	cloud_transition cloud_restore target_by_bucket lifecycle_expiration lifecycle_transition s3website s3website_routing_rules
	s3website_redirect_location sns s3select test_of_sts webidentity_test iam_account iam_cross_account iam_role iam_tenant iam_user
	storage_class`)

// ofEncryption selects the tests that need HTTPS, or a cluster that requires encryption.
const ofEncryption = "(encryption or bucket_encryption or sse_s3)"

func TestSuite(t *testing.T) {
	if *suite == "" {
		t.Skip("this test needs a clone of the suite: make s3-tests SUITE=PATH")
	}
	tier.Need(t, tier.Full)
	binary, err := cluster.Build(t.TempDir(), false)
	if err != nil {
		t.Fatal(err)
	}
	if *python == "" {
		*python = t.TempDir()
	}
	ofS3, notLeftOut := []string{"test_s3.py", "test_headers.py"}, " and not "+strings.Join(leftOut, " and not ")
	for _, p := range []part{
		{"plain", "not " + ofEncryption + notLeftOut, ofS3, false},
		{"encryption", ofEncryption + notLeftOut, ofS3, true},
		{"iam", "iam_account", []string{"test_iam.py"}, false},
	} {
		t.Run(p.name, func(t *testing.T) { p.run(operator{t, binary, t.TempDir()}) })
	}
}

// part is the tests of some files that have some marks. They run on a cluster of their own.
type part struct {
	name, marks string
	files       []string
	encrypted   bool
}

func (p part) run(o operator) {
	t := o.t
	prepare := exec.CommandContext(t.Context(), "bash", "-euo", "pipefail", "-c", `git -C "$1" archive HEAD | tar x
		[ -e "$2/ready" ] || { python3 -m venv "$2"; "$2/bin/pip" install -q -r requirements.txt pytest-timeout; touch "$2/ready"; }`, "bash", *suite, *python)
	prepare.Dir = o.dir
	if out, err := prepare.CombinedOutput(); err != nil {
		t.Fatalf("could not prepare the suite: %v: %s", err, out)
	}
	writeConfig(o, o.startGateway(p.encrypted), p.encrypted)
	pytest := o.command(filepath.Join(*python, "bin", "pytest"), "-q", "--tb=line", "--show-capture=no", "--timeout=60", "--junitxml=results.xml",
		"-m", p.marks, "-k", *only)
	for _, file := range p.files {
		pytest.Args = append(pytest.Args, "s3tests/functional/"+file)
	}
	pytest.Env, pytest.Stdout, pytest.Stderr = append(pytest.Env, "S3TEST_CONF=config", "REQUESTS_CA_BUNDLE="+certificateFile), os.Stderr, os.Stderr
	// Status 1 says that some tests have failed, and 5 that none was chosen.
	switch err := pytest.Run(); {
	case pytest.ProcessState.ExitCode() == 5 && *only != "":
		t.Skip("-only chooses none of these tests")
	case err != nil && pytest.ProcessState.ExitCode() != 1:
		t.Fatal("the suite did not run: ", err)
	}
	compare(t, readResults(t, filepath.Join(o.dir, "results.xml")))
}

// writeConfig gives each user of the suite a key with an owner of its own.
func writeConfig(o operator, gateway string, secure bool) {
	o.t.Helper()
	host, port, _ := net.SplitHostPort(gateway)
	config := fmt.Sprintf("[DEFAULT]\nhost=%s\nport=%s\nis_secure=%t\n[fixtures]\nbucket prefix=suite-{random}-\n", host, port, secure)
	for _, section := range []string{"s3 main", "s3 alt", "s3 tenant", "iam", "iam root", "iam alt root"} {
		user := strings.ReplaceAll(section, " ", "-")
		id, secret := o.createKey(user)
		config += fmt.Sprintf("[%s]\ndisplay_name=%s\nuser_id=%s\nemail=%s@x\naccess_key=%s\nsecret_key=%s\ntenant=t\napi_name=%s\n", section, user, user, user, id, secret, region)
	}
	if err := os.WriteFile(filepath.Join(o.dir, "config"), []byte(config), 0o600); err != nil {
		o.t.Fatal(err)
	}
}

// readResults returns for each test whether it has passed.
func readResults(t *testing.T, path string) map[string]bool {
	t.Helper()
	var results struct {
		Cases []struct {
			Name    string    `xml:"name,attr"`
			Class   string    `xml:"classname,attr"`
			Failure *struct{} `xml:"failure"`
			Error   *struct{} `xml:"error"`
			Skipped *struct{} `xml:"skipped"`
		} `xml:"testsuite>testcase"`
	}
	text, err := os.ReadFile(path)
	if err == nil {
		err = xml.Unmarshal(text, &results)
	}
	if err != nil || len(results.Cases) == 0 {
		t.Fatalf("the suite has left no results: %v", err)
	}
	out := map[string]bool{}
	for _, c := range results.Cases {
		name := c.Class[strings.LastIndexByte(c.Class, '.')+1:] + "." + c.Name
		out[name] = c.Failure == nil && c.Error == nil && c.Skipped == nil
	}
	return out
}

// passing is the section of tests.txt for tests that pass. The other sections are reasons.
const passing = "passes"

// compare fails if a test that has passed before fails now, or if a test that fails has no reason. With UPDATE=1
// it moves tests that pass for the first time to their section.
func compare(t *testing.T, results map[string]bool) {
	t.Helper()
	known, header := readList(t)
	passed := 0
	for _, name := range slices.Sorted(maps.Keys(results)) {
		reason := known[name]
		switch {
		case results[name]:
			if passed++; reason != passing {
				known[name] = passing
				t.Logf("%s passes now; UPDATE=1 adds it to the list", name)
			}
		case reason == passing:
			t.Errorf("%s has passed before", name)
		case reason == "":
			t.Errorf("%s fails; write it into %s, with a reason", name, listFile)
		}
	}
	t.Logf("%d of %d tests pass", passed, len(results))
	if os.Getenv("UPDATE") != "" {
		writeList(t, known, header)
	}
}

// readList returns the section of each test, and the comment at the beginning of the file.
func readList(t *testing.T) (sections map[string]string, header string) {
	t.Helper()
	text, err := os.ReadFile(listFile)
	if err != nil {
		t.Fatal(err)
	}
	sections = map[string]string{}
	section := ""
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		switch {
		case strings.HasPrefix(line, "#"):
			header += line + "\n"
		case strings.HasPrefix(line, "["):
			section = strings.Trim(line, "[]")
		case line != "":
			sections[line] = section
		}
	}
	return sections, header
}

func writeList(t *testing.T, sections map[string]string, header string) {
	t.Helper()
	tests := map[string][]string{}
	for name, section := range sections {
		tests[section] = append(tests[section], name)
	}
	reasons := slices.Sorted(maps.Keys(tests))
	reasons = append([]string{passing}, slices.DeleteFunc(reasons, func(r string) bool { return r == passing })...)
	text := header
	for _, reason := range reasons {
		slices.Sort(tests[reason])
		text += "\n[" + reason + "]\n" + strings.Join(tests[reason], "\n") + "\n"
	}
	if err := os.WriteFile(listFile, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// TestList: each test is in the list once, and those that fail have a reason.
func TestList(t *testing.T) {
	text, err := os.ReadFile(listFile)
	if err != nil {
		t.Fatal(err)
	}
	sections, _ := readList(t)
	passed := 0
	for name, section := range sections {
		if section == "" || strings.Count("\n"+string(text), "\n"+name+"\n") != 1 {
			t.Errorf("%s needs one place in the list", name)
		}
		if section == passing {
			passed++
		}
	}
	if passed < 550 {
		t.Errorf("the list has only %d tests that pass", passed)
	}
}
