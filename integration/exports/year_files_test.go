//go:build scenarios

package exports_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"time"

	"filippo.io/age"

	"github.com/ashlar/ashlar/protocol"
)

const (
	manifestFile, manifestCopy = ".ashlar/manifest.json", ".ashlar/copy/manifest.json"
	reserveFile                = ".ashlar-work/reserve"
)

var manifestDates = regexp.MustCompile(`"finished":"[^"]+"|"elapsed_ms":-?\d+`)

// passDays moves the end of each run back, by the wall clock and by the cluster's counted time.
func (y *year) passDays(days int) {
	y.day += days
	passed := time.Duration(days) * 24 * time.Hour
	for _, file := range []string{manifestFile, manifestCopy} {
		if y.identity != nil {
			file += ".age"
		}
		var m struct {
			Format int
			Export json.RawMessage
		}
		data := y.decrypt(y.medium.read(file))
		if json.Unmarshal(data, &m) != nil || !bytes.Equal(data, wrapManifest(m.Format, m.Export)) {
			continue // A damaged copy stays so.
		}
		body := manifestDates.ReplaceAllStringFunc(string(m.Export), func(field string) string {
			key, value, _ := strings.Cut(field, ":")
			if ms, err := json.Number(value).Int64(); err == nil {
				return fmt.Sprintf("%s:%d", key, ms-passed.Milliseconds())
			}
			return fmt.Sprintf("%s:%q", key, must(time.Parse(time.RFC3339, strings.Trim(value, `"`))).Add(-passed).Format(time.RFC3339Nano))
		})
		y.medium.overwrite(file, y.encrypt(wrapManifest(m.Format, []byte(body))))
	}
}

func wrapManifest(format int, body []byte) []byte {
	return fmt.Appendf(nil, `{"format":%d,"sha256":"%x","export":%s}`+"\n", format, sha256.Sum256(body), body)
}

// decrypt returns nil for a damaged file.
func (y *year) decrypt(data []byte) []byte {
	if y.identity == nil {
		return data
	}
	r, err := age.Decrypt(bytes.NewReader(data), y.identity)
	if err == nil {
		data, err = io.ReadAll(r)
	}
	if err != nil {
		return nil
	}
	return data
}

func (y *year) encrypt(data []byte) []byte {
	if y.identity == nil {
		return data
	}
	var out bytes.Buffer
	w := must(age.Encrypt(&out, y.identity.Recipient()))
	must(w.Write(data))
	y.check(w.Close())
	return out.Bytes()
}

func firstCopyOf(file string) string { return strings.Replace(file, "/copy/", "/", 1) }

// rotFiles damages one file of each kind, but never both copies of one.
func (y *year) rotFiles() {
	y.verifyingRuns = 0
	kinds := map[string][]string{}
	for _, file := range y.medium.list() {
		first := firstCopyOf(file)
		// After a failed run the manifest's copy may be one commit behind, and the model does not know that commit.
		if y.damagedFiles[first] || y.hasFailed && strings.HasPrefix(file, manifestFile) {
			continue
		}
		// A full target without its reserve can be pruned only if both copies of a run's file are intact.
		if file == reserveFile {
			continue
		}
		kind := "plain"
		if strings.HasPrefix(file, ".ashlar") {
			kind = strings.Split(first, "/")[1]
		}
		kinds[kind] = append(kinds[kind], file)
	}
	// The files depend on timing, so they must not influence later draws.
	draws := rand.New(rand.NewPCG(y.rand.Uint64(), 0))
	for _, kind := range slices.Sorted(maps.Keys(kinds)) {
		y.rotFile(kinds[kind][draws.IntN(len(kinds[kind]))], draws)
	}
	y.compareRuns(keepDays)
	y.rehearse(y.lastRun(), false)
	y.verify()
	y.changeBuckets(3)
}

func (y *year) rotFile(file string, draws *rand.Rand) {
	data := y.medium.read(file)
	if len(data) == 0 {
		return
	}
	hasher := protocol.NewHasher()
	must(hasher.Write(y.decrypt(data)))
	y.excuseContent(hasher.Sum().Short())
	y.damagedFiles[firstCopyOf(file)] = true
	y.counts["damaged files"]++
	switch at := draws.IntN(len(data)); draws.IntN(6) {
	case 0:
		y.notef("%s is lost", file)
		y.medium.remove(file)
	case 1:
		y.notef("%s is cut to %d bytes", file, at)
		y.medium.overwrite(file, data[:at])
	default:
		y.notef("%s has a flipped bit in byte %d", file, at)
		data[at] ^= 1 << draws.IntN(8)
		y.medium.overwrite(file, data)
	}
}

// excuseContent lets one object be missing, under each name that it has had so far.
func (y *year) excuseContent(content string) {
	for _, run := range append(slices.Clone(y.runs), &modelRun{buckets: y.live}) {
		for bucket, state := range run.buckets {
			for _, v := range state.versions {
				if v.content == content {
					y.damagedVersions[v.key(bucket)] = true
				}
			}
		}
	}
}
