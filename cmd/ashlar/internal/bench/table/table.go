package main

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/bench"
	"github.com/ashlar/ashlar/internal/text"
)

// table has the figures of all rounds. A figure of 0 is one that is not known.
type table struct {
	*plan
	// reports has those of each store, and disk the MB/s of three copies without a store.
	reports map[string][]bench.Report
	disk    []float64
}

// figure takes one number from a report.
type figure func(bench.Report) float64

type row struct {
	title string
	// figures are shown side by side in each cell.
	figures []figure
	// isRate rows have ratios. ofAshlar rows are empty for other stores.
	isRate, ofAshlar bool
}

// figuresOf returns a field of the results of an operation, for each number of workers.
func figuresOf(op string, size int, workers []int, field func(bench.Result) float64) (out []figure) {
	for _, n := range workers {
		out = append(out, func(report bench.Report) float64 {
			for _, r := range report.Results {
				if r.Name == op && r.Size == size && r.Concurrency == n {
					return field(r)
				}
			}
			return 0
		})
	}
	return out
}

func (t *table) listRows() (rows []row) {
	add := func(op string, r row) {
		if slices.Contains(t.Ops, op) {
			rows = append(rows, r)
		}
	}
	addRate := func(title, op string, size int, workers []int) {
		unit, field := ", per s", func(r bench.Result) float64 { return r.PerSecond }
		if size >= 1<<20 {
			unit, field = ", MB/s", func(r bench.Result) float64 { return r.MBps }
		}
		add(op, row{title: title + unit, figures: figuresOf(op, size, workers, field), isRate: true})
	}
	one, transfers := []int{1}, []string{bench.OpPut, bench.OpGet}
	for _, op := range transfers {
		for _, size := range t.Sizes {
			addRate(strings.ToUpper(op)+" "+formatSize(size), op, size, t.Concurrency)
		}
	}
	addRate("multipart upload of "+formatSize(t.LargeSize), bench.OpMultipart, t.LargeSize, one)
	addRate("ranges of 4 to 64 KiB", bench.OpRange, 0, t.Concurrency)
	addRate("mix of "+formatSize(bench.MixSize), bench.OpMix, 0, t.Concurrency)
	for _, op := range []string{bench.OpList, bench.OpDelete} {
		addRate(op+" "+humanize.Comma(int64(t.Objects))+" objects", op, 0, one)
	}
	largest := slices.Max(t.Sizes)
	for _, op := range transfers {
		add(op, row{
			title:   fmt.Sprintf("%s %s, servers' CPU s per GB", strings.ToUpper(op), formatSize(largest)),
			figures: figuresOf(op, largest, t.Concurrency, func(r bench.Result) float64 { return r.ServerCPUPerGB }),
		})
	}
	if disk := median(t.disk); disk > 0 {
		add(bench.OpPut, row{
			title:    fmt.Sprintf("PUT %s, %% of the disk's %s MB/s for three copies", formatSize(largest), formatFigure(disk)),
			figures:  figuresOf(bench.OpPut, largest, t.Concurrency, func(r bench.Result) float64 { return 100 * r.MBps / disk }),
			ofAshlar: true,
		})
	}
	return rows
}

// listMedians returns the figures of a row for one store.
func (t *table) listMedians(r row, name string) (out []float64) {
	for _, take := range r.figures {
		var rounds []float64
		for _, report := range t.reports[name] {
			rounds = append(rounds, take(report))
		}
		out = append(out, median(rounds))
	}
	return out
}

// findPeak returns the most memory of a store in any round, in MB. Only the first round has the many objects.
func (t *table) findPeak(name string) (most float64) {
	for _, report := range t.reports[name] {
		most = max(most, float64(report.ServerPeak)/1e6)
	}
	return most
}

// listRatios divides the figures of a store by the best ones of its rivals. If one of these has none, the best is not known.
func (t *table) listRatios(r row, s store, rivals []string) []float64 {
	own := t.listMedians(r, s.name)
	ratios := slices.Repeat([]float64{math.Inf(1)}, len(own))
	for _, rival := range rivals {
		for i, theirs := range t.listMedians(r, rival) {
			if theirs == 0 {
				ratios[i] = 0
			} else {
				ratios[i] = min(ratios[i], own[i]/theirs)
			}
		}
	}
	return ratios
}

// format returns the table in Markdown.
func (t *table) format() string {
	rows := t.listRows()
	var workers []string
	for _, n := range t.Concurrency {
		workers = append(workers, strconv.Itoa(n))
	}
	// A column is its title, a cell for each row, and the peak of memory.
	names := []string{"S3, " + strings.Join(workers, " / ") + " at once"}
	for _, r := range rows {
		names = append(names, r.title)
	}
	columns := [][]string{append(names, "servers' peak memory, MB")}
	for _, s := range t.stores {
		rivals := slices.DeleteFunc(slices.Clone(s.rivals), func(name string) bool { return t.reports[name] == nil })
		figures, ratios := []string{s.title}, []string{"ratio"}
		if len(rivals) > 1 {
			ratios[0] = "ratio to the better"
		}
		for _, r := range rows {
			cell, ratio := "", ""
			if !r.ofAshlar || s.isAshlar() {
				cell = formatCell(t.listMedians(r, s.name), formatFigure)
			}
			if r.isRate && len(rivals) > 0 {
				ratio = formatCell(t.listRatios(r, s, rivals), func(x float64) string { return fmt.Sprintf("%.2f", x) })
			}
			figures, ratios = append(figures, cell), append(ratios, ratio)
		}
		if columns = append(columns, append(figures, formatCell([]float64{t.findPeak(s.name)}, formatFigure))); len(rivals) > 0 {
			columns = append(columns, append(ratios, ""))
		}
	}
	var text strings.Builder
	for line := range columns[0] {
		for _, column := range columns {
			text.WriteString("| " + column[line] + " ")
		}
		text.WriteString("|\n")
		if line == 0 {
			text.WriteString("| --- |" + strings.Repeat(" ---: |", len(columns)-1) + "\n")
		}
	}
	return text.String()
}

func formatCell(figures []float64, format func(float64) string) string {
	texts := make([]string, len(figures))
	for i, x := range figures {
		if texts[i] = "-"; x > 0 {
			texts[i] = format(x)
		}
	}
	return strings.Join(texts, " / ")
}

func formatFigure(x float64) string {
	if x < 20 {
		return fmt.Sprintf("%.1f", x)
	}
	return humanize.Comma(int64(math.Round(x)))
}

func formatSize(n int) string { return strings.Replace(text.Size(uint64(n)), ".0 ", " ", 1) }

// median leaves out the figures that are not known.
func median(figures []float64) float64 {
	known := slices.DeleteFunc(slices.Sorted(slices.Values(figures)), func(x float64) bool { return x == 0 })
	if len(known) == 0 {
		return 0
	}
	return (known[(len(known)-1)/2] + known[len(known)/2]) / 2
}
