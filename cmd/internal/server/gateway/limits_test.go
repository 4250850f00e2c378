package gateway

import (
	"testing"
	"testing/fstest"

	"github.com/ashlar/ashlar/protocol"
)

const mib, gib = 1 << 20, 1 << 30

func TestResources(t *testing.T) {
	free := rlimits{files: 1024, addressSpace: unlimited, data: unlimited}
	for name, c := range map[string]struct {
		limits rlimits
		files  map[string]string
		want   int64
	}{
		"not Linux":     {free, nil, unlimited},
		"machine":       {free, map[string]string{"proc/meminfo": "MemTotal:  1048576 kB\nMemFree: 1 kB\n", "proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "max\n"}, gib},
		"container":     {free, map[string]string{"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "1048576\n"}, mib},
		"slice":         {free, map[string]string{"proc/self/cgroup": "0::/a/b\n", "sys/fs/cgroup/a/b/memory.max": "9000\n", "sys/fs/cgroup/a/memory.high": "7000\n"}, 7000},
		"version 1":     {free, map[string]string{"proc/self/cgroup": "5:cpu:/a\n4:memory:/docker/x\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": "5000\n", "sys/fs/cgroup/a/memory.max": "1"}, 5000},
		"data":          {rlimits{1024, unlimited, gib}, map[string]string{"proc/self/status": "VmData:\t 229376 kB\n"}, 700 * mib},
		"address space": {rlimits{1024, 3 * gib, unlimited}, map[string]string{"proc/self/status": "Name:\tashlar\nVmSize:\t 1048576 kB\n"}, 2 * gib},
	} {
		root := fstest.MapFS{}
		for file, text := range c.files {
			root[file] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := c.limits.narrow(root); got != (Resources{Memory: c.want, Files: 1024}) {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestFit(t *testing.T) {
	large, small := Resources{Memory: unlimited, Files: unlimited}, Resources{Memory: 512 * mib, Files: 1024}
	medium := Resources{Memory: 640 * mib, Files: 1024}
	for _, c := range []struct {
		process     Resources
		given, want Limits
	}{
		{large, Limits{}, Limits{Memory: 2 * gib, Conns: 16384, ConnsPerAddress: 14336}},
		{large, Limits{Memory: 64 * mib, ConnsPerAddress: 5}, Limits{Memory: 64 * mib, Conns: 512, ConnsPerAddress: 5}},
		{medium, Limits{Cache: medium.FitCache(256 * mib)}, Limits{Memory: 245 * mib, Cache: 70 * mib, Conns: 512, ConnsPerAddress: 448}},
		{Resources{Memory: 16 * mib, Files: 64}, Limits{}, Limits{Memory: 32 * mib, Conns: 16, ConnsPerAddress: 14}},
		{small, Limits{Memory: 320 * mib, Cache: 32 * mib}, Limits{Memory: 320 * mib, Cache: 32 * mib, Conns: 512, ConnsPerAddress: 448}},
		{process: small, given: Limits{Memory: 320 * mib, Cache: 33 * mib}},
		{process: small, given: Limits{Memory: 342 * mib}},
		{process: small, given: Limits{Memory: gib}},
		{process: small, given: Limits{Memory: mib}},
		{process: small, given: Limits{Conns: 513}},
		{process: small, given: Limits{Conns: -1}},
	} {
		got, err := c.process.Fit(c.given)
		if c.want == (Limits{}) {
			if protocol.KindOf(err) != protocol.InvalidArgument {
				t.Errorf("%+v in %+v is not refused: %v", c.given, c.process, err)
			}
		} else if target := c.process.HeapTarget(got); got != c.want || err != nil || target <= 0 || target+got.Memory*3/8 >= c.process.Memory {
			t.Errorf("%+v in %+v: %+v, a heap of %d, %v", c.given, c.process, got, target, err)
		}
	}
}
