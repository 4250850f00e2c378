package main

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/ashlar/ashlar/cmd/internal/bench"
	"github.com/ashlar/ashlar/internal/text"
)

// table has the figures of all rounds. A figure of 0 is one that is not known.
type table struct {
	*plan
	// reports holds each store's reports, one per round. disk holds the baseline: the MB/s of writing three copies
	// directly to disk.
	reports map[string][]bench.Report
	disk    []float64
}

// figure takes one number from a report.
type figure func(bench.Report) float64

type row struct {
	title string
	// figures are shown side by side in each cell.
	figures []figure
	// isRate and isCost mark the rows of throughput and of CPU or other costs, which also show ratios between stores. ofAshlar
	// marks a row that is empty for other stores.
	isRate, isCost, ofAshlar bool
	// isPeak rows have the highest figure of the rounds, and not the median.
	isPeak bool
}

// peakRow shows the maximum memory use over all rounds instead of the median, because only the first round stores the
// large set of objects for list and delete.
var peakRow = row{title: "servers' peak memory, MB", figures: []figure{func(r bench.Report) float64 { return float64(r.ServerPeak) / 1e6 }}, isPeak: true}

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

// listRows returns the rows for the measurements of o.
func listRows(o bench.Options, disk float64) (rows []row) {
	add := func(op string, r row) {
		if slices.Contains(o.Ops, op) {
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
		for _, size := range o.Sizes {
			addRate(strings.ToUpper(op)+" "+formatSize(size), op, size, o.Concurrency)
		}
	}
	addRate("multipart upload of "+formatSize(o.LargeSize), bench.OpMultipart, o.LargeSize, one)
	addRate("ranges of 4 to 64 KiB", bench.OpRange, 0, o.Concurrency)
	addRate("mix of "+formatSize(bench.MixSize), bench.OpMix, 0, o.Concurrency)
	for _, op := range []string{bench.OpList, bench.OpDelete} {
		addRate(op+" "+humanize.Comma(int64(o.Objects))+" objects", op, 0, one)
	}
	const cpu, written = "servers' CPU s per GB", "bytes to disk per byte"
	addCost := func(unit, op string, size int, field func(bench.Result) float64) {
		name, workers := strings.ToUpper(op)+" "+formatSize(size), o.Concurrency
		if op == bench.OpMultipart {
			name, workers = "multipart upload", one
		}
		add(op, row{title: name + ", " + unit, figures: figuresOf(op, size, workers, field), isCost: unit == cpu})
	}
	largest, cpuOf := slices.Max(o.Sizes), func(r bench.Result) float64 { return r.ServerCPUPerGB }
	costed := slices.DeleteFunc(slices.Clone(o.Sizes), func(size int) bool {
		isMedium := bench.MixSize <= size && size <= besideSize
		return !isMedium && size != largest
	})
	for _, size := range costed {
		addCost(cpu, bench.OpPut, size, cpuOf)
	}
	addCost(cpu, bench.OpMultipart, o.LargeSize, cpuOf)
	addCost(cpu, bench.OpGet, largest, cpuOf)
	for _, size := range costed {
		addCost(written, bench.OpPut, size, func(r bench.Result) float64 { return r.WrittenPerByte })
	}
	addCost(written, bench.OpMultipart, o.LargeSize, func(r bench.Result) float64 { return r.WrittenPerByte })
	if disk > 0 {
		add(bench.OpPut, row{
			title:    fmt.Sprintf("PUT %s, %% of the disk's %s MB/s for three copies", formatSize(largest), formatFigure(disk)),
			figures:  figuresOf(bench.OpPut, largest, o.Concurrency, func(r bench.Result) float64 { return 100 * r.MBps / disk }),
			ofAshlar: true,
		})
	}
	return rows
}

// listFigures returns the figures of a row for one store.
func (t *table) listFigures(r row, name string) (out []float64) {
	for _, take := range r.figures {
		var rounds []float64
		for _, report := range t.reports[name] {
			rounds = append(rounds, take(report))
		}
		if r.isPeak {
			out = append(out, slices.Max(append(rounds, 0)))
		} else {
			out = append(out, median(rounds))
		}
	}
	return out
}

// listRatios divides a store's results by the best results among its rivals. A ratio is unknown if any rival lacks that
// result.
func (t *table) listRatios(r row, s store, rivals []string) []float64 {
	own := t.listFigures(r, s.name)
	ratios := slices.Repeat([]float64{math.Inf(1)}, len(own))
	for _, rival := range rivals {
		for i, theirs := range t.listFigures(r, rival) {
			if theirs == 0 {
				ratios[i] = 0
			} else {
				ratios[i] = min(ratios[i], own[i]/theirs)
			}
		}
	}
	return ratios
}

// format returns the tables in Markdown: one for the stores' default configurations, and one for each erasure code that
// Ashlar was measured with.
func (t *table) format() string {
	var tables, codes []string
	if usual := t.selectStores(func(s store) bool { return !s.onlyLarge }); len(usual) > 0 {
		tables = append(tables, t.formatTable("S3", usual, slices.Concat(listRows(t.Options, median(t.disk)), listJobRows(t.Ops), []row{peakRow})))
	}
	for _, s := range t.selectStores(func(s store) bool { return s.onlyLarge && t.reports[s.name] != nil }) {
		if code := s.code(); !slices.Contains(codes, code) {
			codes = append(codes, code)
			tables = append(tables, t.formatTable(code, t.selectStores(func(s store) bool { return s.code() == code }), t.listCodedRows()))
		}
	}
	return strings.Join(tables, "\n")
}

func (t *table) selectStores(wanted func(store) bool) []store {
	return slices.DeleteFunc(slices.Clone(t.stores), func(s store) bool { return !wanted(s) })
}

// listCodedRows returns the rows of an erasure coding table, with an extra row for PUT throughput including parity
// verification. Verification has lower priority than puts, so a short measurement would otherwise omit its cost.
func (t *table) listCodedRows() []row {
	o := keepLarge(t.Options)
	rows := listRows(o, 0)
	if slices.Contains(o.Ops, bench.OpPut) {
		rows = slices.Insert(rows, 1, row{
			title:   "PUT " + formatSize(o.Sizes[0]) + " until its parity is checked, MB/s",
			figures: figuresOf(bench.OpPut, o.Sizes[0], o.Concurrency, func(r bench.Result) float64 { return r.SettledMBps }),
			isRate:  true,
		})
	}
	return rows
}

// formatTable returns one table, whose first cell begins with corner.
func (t *table) formatTable(corner string, stores []store, rows []row) string {
	var workers []string
	for _, n := range t.Concurrency {
		workers = append(workers, strconv.Itoa(n))
	}
	// A column is its title, and a cell for each row.
	names := []string{corner + ", " + strings.Join(workers, " / ") + " at once"}
	for _, r := range rows {
		names = append(names, r.title)
	}
	columns := [][]string{names}
	for _, s := range stores {
		rivals := slices.DeleteFunc(slices.Clone(s.rivals), func(name string) bool { return t.reports[name] == nil })
		figures, ratios := []string{s.title}, []string{"ratio"}
		if len(rivals) > 1 {
			ratios[0] = "ratio to the better"
		}
		for _, r := range rows {
			cell, ratio := "", ""
			if !r.ofAshlar || s.isAshlar() {
				cell = formatCell(t.listFigures(r, s.name), formatFigure)
			}
			if r.isRate && len(rivals) > 0 || r.isCost && len(rivals) == 1 {
				ratio = formatCell(t.listRatios(r, s, rivals), func(x float64) string { return fmt.Sprintf("%.2f", x) })
			}
			figures, ratios = append(figures, cell), append(ratios, ratio)
		}
		if columns = append(columns, figures); len(rivals) > 0 {
			columns = append(columns, ratios)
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
