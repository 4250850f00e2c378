package bench

import "strings"

// Ratio is the speed of an operation relative to its baseline in the same run, or to the same operation in another run.
type Ratio struct {
	// Name is the operation, a slash, and what it is compared with.
	Name        string  `json:"name"`
	Concurrency int     `json:"concurrency"`
	Size        int     `json:"size_bytes"`
	Share       float64 `json:"share"`
}

// limitOf names the baseline that each operation is compared with.
var limitOf = map[string]string{
	OpPut:    LimitDurable,
	OpGet:    LimitLoopback,
	OpCommit: LimitLog,
	OpLookup: LimitRequest,
	OpStat:   LimitRequest,

	WithTLS + OpGet: LimitSecured,
}

// Ratios compares each operation with its baseline at the same concurrency and, for put and get, the same size. It also
// compares each TLS operation with the same operation without TLS.
func Ratios(results []Result) []Ratio {
	open := map[string]string{LimitSecured: LimitLoopback}
	for _, op := range Ops {
		open[WithTLS+op] = op
	}
	return append(compare(results, results, limitOf, ""), compare(results, results, open, "")...)
}

// RatiosTo compares each operation with the same one in the report of another run.
func RatiosTo(other Report, results []Result) []Ratio {
	same := map[string]string{}
	for _, op := range Ops {
		same[op] = op
	}
	return compare(results, other.Results, same, " in the other report")
}

// compare pairs each result with the entries of others whose name is match[result's name].
func compare(results, others []Result, match map[string]string, suffix string) []Ratio {
	var out []Ratio
	for _, r := range results {
		for _, o := range others {
			op := strings.TrimPrefix(r.Name, WithTLS)
			sized := hasSize(op) || op == LimitSecured
			if o.Name != match[r.Name] || o.Concurrency != r.Concurrency || (sized && o.Size != r.Size) || o.PerSecond == 0 {
				continue
			}
			out = append(out, Ratio{r.Name + "/" + o.Name + suffix, r.Concurrency, r.Size, r.PerSecond / o.PerSecond})
		}
	}
	return out
}
