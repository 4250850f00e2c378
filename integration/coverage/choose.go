package coverage

import (
	"os"
	"path/filepath"
	"slices"
)

// leastCost, in seconds, is added to each run for its start, so that the quickest do not win with one statement.
const leastCost = 1

// Run is what one test has covered.
type Run struct {
	Name string
	// CPU is in seconds.
	CPU    float64
	blocks []int
}

// Gain is a run with the statements that it adds.
type Gain struct {
	Run
	Statements int
}

// Prepare empties the file for Variable. Tests give many servers an environment of their own, so it also returns a link to
// the command in dir, which finds the file beside itself. command may be empty.
func Prepare(file, command, dir string) (linked string, err error) {
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return "", err
	}
	if err := os.WriteFile(file, make([]byte, mostBlocks), 0o644); err != nil || command == "" {
		return "", err
	}
	linked = filepath.Join(dir, filepath.Base(command))
	if err := os.Link(command, linked); err != nil {
		return "", err
	}
	return linked, os.Symlink(file, linked+".hits")
}

// ReadRun reads what the processes of a test have recorded in the file.
func ReadRun(file, name string, cpu float64) (Run, error) {
	marks, err := os.ReadFile(file)
	run := Run{Name: name, CPU: cpu}
	for block, mark := range marks {
		if mark != 0 {
			run.blocks = append(run.blocks, block)
		}
	}
	return run, err
}

// Count returns how many statements the runs cover together.
func (o *Overlay) Count(runs []Run) (count int) {
	uncovered := slices.Clone(o.statements)
	for _, run := range runs {
		count += run.countIn(uncovered)
		run.removeFrom(uncovered)
	}
	return count
}

// Propose returns up to most of the candidates. Each is the one that adds most statements for each second to the chosen
// runs and to those before it.
func (o *Overlay) Propose(chosen, candidates []Run, most int) (gains []Gain) {
	uncovered := slices.Clone(o.statements)
	for _, run := range chosen {
		run.removeFrom(uncovered)
	}
	for range most {
		var best Gain
		for _, run := range candidates {
			if gain := (Gain{run, run.countIn(uncovered)}); gain.perSecond() > best.perSecond() {
				best = gain
			}
		}
		if best.Statements == 0 {
			break
		}
		best.removeFrom(uncovered)
		gains = append(gains, best)
	}
	return gains
}

func (g Gain) perSecond() float64 { return float64(g.Statements) / (g.CPU + leastCost) }

func (r Run) countIn(statements []int) (count int) {
	for _, block := range r.blocks {
		count += statements[block]
	}
	return count
}

func (r Run) removeFrom(statements []int) {
	for _, block := range r.blocks {
		statements[block] = 0
	}
}
