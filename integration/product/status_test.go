//go:build scenarios

package product

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

// status is a part of what `ashlar status` and `ashlar doctor` print.
type status struct {
	By         string `json:"answered_by"`
	Applied    int    `json:"applied_index"`
	Redundancy int
	Findings   []finding
	Survives   struct {
		Text     string
		Disk     outcome
		Machines []outcome
	} `json:"survives_now"`
	Counters struct {
		ByRedundancy []int `json:"references_by_redundancy"`
	}
	Coding struct {
		Codes      []protocol.Code
		Waiting    int   `json:"waiting_blocks"`
		Forming    int   `json:"forming_stripes"`
		Sealed     int   `json:"sealed_stripes"`
		ByStrength []int `json:"stripes_by_strength"`
	}
	Metaservers []struct {
		ID      string
		Address string `json:"client_address"`
	}
	Blockservers []struct {
		Node               int
		State, Address     string
		Reachable, Suspect bool
	}
}

type finding struct {
	Wrong      bool
	Code, What string
}

// outcome is what status promises for one loss.
type outcome struct {
	Name, Data   string
	KeepsRunning bool `json:"keeps_running"`
}

func (o outcome) isSurvived() bool { return o.Data == "kept" || o.mayLoseNewest() }

func (o outcome) mayLoseNewest() bool { return o.Data == "all-but-newest" }

// wrongs is empty if status says "All is well".
func (st status) wrongs() (text string) {
	for _, f := range st.Findings {
		if f.Wrong {
			text += f.What + "; "
		}
	}
	return text
}

func (st status) finds(codePrefix string) bool {
	return slices.ContainsFunc(st.Findings, func(f finding) bool { return f.Wrong && strings.HasPrefix(f.Code, codePrefix) })
}

func (st status) nodesUp() (nodes []int) {
	for _, n := range st.Blockservers {
		if n.State == "up" {
			nodes = append(nodes, n.Node)
		}
	}
	return nodes
}

// countSpareNodes returns how many nodes every block can lose, by the rows "copies" and "stripes".
func (st status) countSpareNodes() int {
	copies := st.Redundancy
	for _, counts := range [][]int{st.Counters.ByRedundancy, st.Coding.ByStrength} {
		for n, count := range counts {
			if n > 0 && count > 0 {
				copies = min(copies, n)
			}
		}
	}
	for _, code := range st.Coding.Codes {
		copies = min(copies, code.Parity()+1)
	}
	return copies - 1
}

// awaitStatus waits until lacks returns "".
func (s *site) awaitStatus(lacks func(status) string) {
	s.w.await(func() string {
		r := s.ask("status")
		if r.exit != 0 {
			return r.String()
		}
		return lacks(decode[status](s.w, r))
	})
}

// watchStatus returns the first status that fits. It costs less than awaitStatus, but fits must not take time.
func (s *site) watchStatus(what string, fits func(status) bool) (last status) {
	ctx, cancel := context.WithTimeout(s.w.t.Context(), wait.Limit)
	cmd, complaints := s.command(ctx, "status", "--watch", "--every", "200ms"), &strings.Builder{}
	cmd.Stderr = complaints
	out, err := cmd.StdoutPipe()
	s.w.must(err)
	s.w.must(cmd.Start())
	for lines := json.NewDecoder(out); ; {
		var st status
		if err = lines.Decode(&st); err != nil {
			break
		}
		if last = st; fits(st) {
			break
		}
	}
	cancel()
	if _ = cmd.Wait(); err != nil {
		s.w.fail("%s: status has not said that %s (%v): %+v %.500s", s.name, what, err, last, complaints)
	}
	return last
}

// awaitNodes waits until all disks work, each at an address of the site.
func (s *site) awaitNodes() {
	s.watchStatus(fmt.Sprint("its ", s.countDisks(), " disks work"), func(st status) bool {
		working := 0
		for _, node := range st.Blockservers {
			isOwn := slices.ContainsFunc(s.hosts, func(h *host) bool { return strings.HasPrefix(node.Address, h.machine.Address+":") })
			if isOwn && (node.State == "up" || strings.HasPrefix(node.State, "drain")) && node.Reachable && !node.Suspect {
				working++
			}
		}
		return working == s.countDisks()
	})
}

// awaitWell returns a status that says "All is well": most often the first one, otherwise one of the next seconds.
func (s *site) awaitWell() status {
	left := pick(s.w, 0, 0, s.w.IntN(15))
	st := s.watchStatus("all is well", func(st status) bool {
		if st.wrongs() == "" {
			left--
		}
		return left < 0
	})
	s.w.note("%s: all is well, and it survives %s", s.name, st.Survives.Text)
	return st
}
