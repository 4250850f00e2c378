package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// timesFile has a line for each process of a test binary, with the fields of cost. .ci/measure writes to it too.
const timesFile = "times"

// cost is what tests have taken, in seconds. It includes the processes that they have started and waited for.
type cost struct {
	step, pkg, test       string
	user, system, elapsed float64
}

func (c cost) cpu() float64 { return c.user + c.system }

func (c cost) key() string { return c.step + " " + c.pkg }

func (c cost) String() string {
	return fmt.Sprintf("%6.0f s CPU %6.0f s elapsed  %s", c.cpu(), c.elapsed, strings.TrimSpace(c.key()+" "+c.test))
}

func appendCost(dir string, c cost) error {
	file, err := os.OpenFile(filepath.Join(dir, timesFile), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(file, "%s %s %s %.2f %.2f %.2f\n", c.step, c.pkg, cmp.Or(c.test, "-"), c.user, c.system, c.elapsed)
	return errors.Join(err, file.Close())
}

// readCosts returns the sum of each package in each step, the costliest first.
func readCosts(dir string) (sums []cost, err error) {
	lines, err := readLines(filepath.Join(dir, timesFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, line := range lines {
		var c cost
		if _, err := fmt.Sscan(line, &c.step, &c.pkg, &c.test, &c.user, &c.system, &c.elapsed); err != nil {
			return nil, fmt.Errorf("cannot read the times %q: %w", line, err)
		}
		i := slices.IndexFunc(sums, func(sum cost) bool { return sum.key() == c.key() })
		if i < 0 {
			i = len(sums)
			sums = append(sums, cost{step: c.step, pkg: c.pkg})
		}
		sums[i].user += c.user
		sums[i].system += c.system
		sums[i].elapsed += c.elapsed
	}
	slices.SortFunc(sums, func(a, b cost) int { return cmp.Compare(b.cpu(), a.cpu()) })
	return sums, nil
}
