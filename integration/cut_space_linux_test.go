//go:build scenarios

package integration_test

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestCutByContentSavesSpace uploads series of nightly backups with `aws s3 cp`, and reports the bytes in their block
// files, beside those of MinIO and restic.
func TestCutByContentSavesSpace(t *testing.T) {
	tier.Need(t, tier.Release)
	sameEachRun := func() *rand.Rand { return rand.New(rand.NewPCG(1, 1)) }
	for _, series := range []struct {
		name string
		make func(*testing.T) map[string][]byte
		// limit bounds the space by content, as a share of that with fixed blocks.
		limit float64
	}{
		{"tar", func(t *testing.T) map[string][]byte {
			return (&codedBed{operator: &operator{t: t}, random: sameEachRun()}).nightlyBackups()
		}, 0.5},
		{"postgres", databaseDumps, 0.5},
		{"ext4", func(t *testing.T) map[string][]byte { return diskImages(t, sameEachRun()) }, 1},
	} {
		t.Run(series.name, func(t *testing.T) {
			files, dir := series.make(t), t.TempDir()
			for name, content := range files {
				if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			t.Logf("%d bytes in %d files; restic: %d", sumFileSizes(t, dir), len(files), measureRestic(t, files))
			space := map[string]float64{}
			for _, way := range []string{"fixed", "by-content"} {
				t.Run(way, func(t *testing.T) {
					b := newCutBed(t, 10, way)
					setCode(t, b.ctx, b.sdk, codedBucket, sixThree)
					b.contents = files
					for _, name := range slices.Sorted(maps.Keys(files)) {
						b.runAWS("s3", "cp", filepath.Join(dir, name), "s3://"+codedBucket)
					}
					b.awaitAllPlaced()
					copies := b.bytesOnDisks()
					want := b.estimate(dir, strings.Replace(way, "content", "content-in-parts", 1), sixThree)
					allocated := b.sumAllocated()
					n := b.settle()
					checkEstimate(t, "block files with copies", want.WithCopies.inBlockFiles(), allocated, 0.1)
					checkEstimate(t, "block files with the code", want.WithCode.inBlockFiles(), b.sumAllocated(), 0.1)
					b.checkReads()
					space[way] = float64(copies)
					t.Logf("three copies: %d; 6+3: %d; %d blocks", copies, b.bytesOnDisks(), n.GetLiveBlocks()-n.GetParityBlocks())
					if way == "fixed" {
						t.Logf("MinIO with compression: %d", b.measureMinIO(files, "on"))
					}
				})
			}
			if len(space) == 2 {
				checkLimit(t, "space by content, as a share of fixed blocks", space["by-content"]/space["fixed"], series.limit)
			}
		})
	}
}

// TestCutByContentKeepsThroughput uploads new, incompressible content, which gains nothing. The two ways take turns.
func TestCutByContentKeepsThroughput(t *testing.T) {
	tier.Need(t, tier.Release)
	const rounds, size = 9, 8 * awsPart
	beds, content := map[bool]*writesBed{false: newCutBed(t, 3, "fixed"), true: newCutBed(t, 3, "by-content")}, make([]byte, size)
	noise := rand.NewChaCha8([32]byte(randomBytes(chance.New(t), 32)))
	took := map[bool][]time.Duration{}
	for round := range 2 * rounds {
		byContent, name := round%2 == 1, fmt.Sprint(round)
		b := beds[byContent]
		_, _ = noise.Read(content)
		begun := time.Now()
		b.uploadInParts(name, content)
		took[byContent] = append(took[byContent], time.Since(begun))
		b.awaitAllPlaced() // The third copies must not slow the other cluster.
		if o, err := b.sdk.Stat(b.ctx, codedBucket, name); err != nil || (o.Blocks > size>>20) != byContent {
			t.Fatalf("by content %v: %d blocks, %v", byContent, o.Blocks, err)
		}
	}
	median := func(byContent bool) float64 { return slices.Sorted(slices.Values(took[byContent]))[rounds/2].Seconds() }
	t.Logf("fixed: %.0f MB/s; by content: %.0f MB/s\n%v", size/1e6/median(false), size/1e6/median(true), took)
	checkLimit(t, "time by content, as a multiple of fixed blocks", median(true)/median(false), 2)
}

// newCutBed starts a cluster with a gateway. Its bucket codedBucket cuts in this way.
func newCutBed(t *testing.T, nodes int, way string, flags ...string) *writesBed {
	t.Helper()
	c, ctx := startCluster(t, cluster.Config{Metaservers: 1, Blockservers: nodes})
	b := &writesBed{codedBed: &codedBed{random: chance.New(t)}}
	b.connect(t, ctx, c)
	b.setWork(&pb.WorkSetRequest{Pause: 1 << state.ClassCode})
	b.runCommand(append([]string{"bucket", "create", codedBucket, "--cut", way}, flags...)...)
	b.startGateway()
	return b
}

func (b *writesBed) runAWS(args ...string) {
	b.t.Helper()
	cmd := exec.CommandContext(b.ctx, findProgram(b.t, "aws"), append([]string{"--endpoint-url", b.s3.Endpoint}, args...)...)
	cmd.Env = []string{
		"HOME=" + b.t.TempDir(), "AWS_ACCESS_KEY_ID=" + codedKey.ID, "AWS_SECRET_ACCESS_KEY=" + codedKey.Secret,
		"AWS_DEFAULT_REGION=us-east-1", "AWS_EC2_METADATA_DISABLED=true",
	}
	runProgram(b.t, cmd)
}

// measureRestic returns the size of a repository in a folder, which has no redundancy.
func measureRestic(t *testing.T, files map[string][]byte) int64 {
	t.Helper()
	repository := t.TempDir()
	restic := func(input []byte, args ...string) {
		cmd := exec.Command(findProgram(t, "restic"), append(args, "--no-cache", "--repo", repository)...)
		cmd.Env, cmd.Stdin = []string{"RESTIC_PASSWORD=test", "HOME=" + t.TempDir()}, bytes.NewReader(input)
		runProgram(t, cmd)
	}
	restic(nil, "init", "--repository-version", "2") // It compresses.
	for _, name := range slices.Sorted(maps.Keys(files)) {
		restic(files[name], "backup", "--stdin")
	}
	return sumFileSizes(t, repository)
}
