// Package tabletest checks that a table keeps every promise of state.Table. [Run] runs the
// same tests on each implementation. [CompareTables] makes the same random steps on two
// tables and compares them.
//
// This package serves Ashlar's own tests. It is not part of the SDK.
package tabletest

import (
	"bytes"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
)

// Set returns a mutation that sets a row.
func Set(key, value string) state.Mutation {
	return state.Mutation{Key: []byte(key), Value: []byte(value)}
}

// Delete returns a mutation that deletes a row.
func Delete(key string) state.Mutation { return state.Mutation{Key: []byte(key), Delete: true} }

// Write writes a batch, which must be sorted, or fails the test.
func Write(t testing.TB, table state.Table, batch ...state.Mutation) {
	t.Helper()
	if err := table.Write(batch); err != nil {
		t.Fatal(err)
	}
}

// Rows returns the rows in [lower, upper) as "key=value".
func Rows(t testing.TB, r state.Reader, lower, upper string) (out []string) {
	t.Helper()
	var end []byte
	if upper != "" {
		end = []byte(upper)
	}
	err := r.Scan([]byte(lower), end, func(k, v []byte) bool {
		out = append(out, fmt.Sprintf("%s=%s", k, v))
		return true
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// Run runs all tests. open returns an empty table for each of them.
func Run(t *testing.T, open func(t *testing.T) state.Table) {
	for name, ask := range map[string]func(*testing.T, state.Table){
		"Get":           checkGet,
		"Scan":          checkScan,
		"ScanStops":     checkScanStops,
		"Write":         checkWrite,
		"ViewIsAMoment": checkViewNeverChanges,
		"BatchIsAtomic": checkBatchIsAtomic,
		"SlicesAreKept": checkSlicesAreKept,
		"BinaryKeys":    checkBinaryKeys,
	} {
		t.Run(name, func(t *testing.T) { ask(t, open(t)) })
	}
}

func wantRows(t *testing.T, got []string, want ...string) {
	t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Fatalf("%v, not %v", got, want)
	}
}

func checkGet(t *testing.T, table state.Table) {
	if _, ok, err := table.Get([]byte("a")); ok || err != nil {
		t.Fatalf("an empty table: %v, %v", ok, err)
	}
	Write(t, table, Set("a", "1"), Set("b", ""))
	for key, want := range map[string]string{"a": "1", "b": ""} {
		if v, ok, err := table.Get([]byte(key)); string(v) != want || !ok || err != nil {
			t.Fatalf("%s: %q, %v, %v", key, v, ok, err)
		}
	}
	if _, ok, _ := table.Get([]byte("ab")); ok {
		t.Fatal("a key between two others is there")
	}
}

func checkScan(t *testing.T, table state.Table) {
	Write(t, table, Set("a", "1"), Set("b", "2"), Set("c", "3"), Set("c\x00", "4"), Set("d", "5"))
	wantRows(t, Rows(t, table, "", ""), "a=1", "b=2", "c=3", "c\x00=4", "d=5")
	wantRows(t, Rows(t, table, "b", "c"), "b=2")
	wantRows(t, Rows(t, table, "b", "c\x00"), "b=2", "c=3")
	wantRows(t, Rows(t, table, "bb", "cc"), "c=3", "c\x00=4")
	wantRows(t, Rows(t, table, "c", ""), "c=3", "c\x00=4", "d=5")
	wantRows(t, Rows(t, table, "b", "b"))
	wantRows(t, Rows(t, table, "c", "b"))
	wantRows(t, Rows(t, table, "x", "z"))
}

func checkScanStops(t *testing.T, table state.Table) {
	Write(t, table, Set("a", "1"), Set("b", "2"), Set("c", "3"))
	n := 0
	if err := table.Scan(nil, nil, func(k, v []byte) bool { n++; return n < 2 }); err != nil || n != 2 {
		t.Fatalf("%d rows, %v", n, err)
	}
}

func checkWrite(t *testing.T, table state.Table) {
	Write(t, table)
	Write(t, table, Set("a", "1"), Set("b", "2"), Set("c", "3"))
	Write(t, table, Delete("a"), Set("b", "new"), Delete("nothing"))
	wantRows(t, Rows(t, table, "", ""), "b=new", "c=3")
	Write(t, table, Set("a", "again"), Delete("b"), Delete("c"))
	wantRows(t, Rows(t, table, "", ""), "a=again")
}

func checkViewNeverChanges(t *testing.T, table state.Table) {
	Write(t, table, Set("a", "1"))
	first := table.View()
	Write(t, table, Set("a", "2"), Set("b", "2"))
	second := table.View()
	Write(t, table, Delete("a"), Delete("b"))
	wantRows(t, Rows(t, first, "", ""), "a=1")
	wantRows(t, Rows(t, second, "", ""), "a=2", "b=2")
	wantRows(t, Rows(t, table, "", ""))
	if v, ok, err := first.Get([]byte("a")); string(v) != "1" || !ok || err != nil {
		t.Fatalf("%q, %v, %v", v, ok, err)
	}
	if err := errors.Join(first.Close(), second.Close(), second.Close()); err != nil {
		t.Fatal(err)
	}
}

// Readers run at the same time as the writer. Each must see both rows of a batch, or
// neither.
func checkBatchIsAtomic(t *testing.T, table state.Table) {
	Write(t, table, Set("x", "0"), Set("y", "0"))
	var readers sync.WaitGroup
	for range 3 {
		readers.Go(func() {
			for range 200 {
				v := table.View()
				x, _, err1 := v.Get([]byte("x"))
				y, _, err2 := v.Get([]byte("y"))
				if err := errors.Join(err1, err2, v.Close()); err != nil || !bytes.Equal(x, y) {
					t.Errorf("half a batch: x=%s, y=%s, %v", x, y, err)
					return
				}
			}
		})
	}
	for i := range 300 {
		Write(t, table, Set("x", fmt.Sprint(i)), Set("y", fmt.Sprint(i)))
	}
	readers.Wait()
}

// A value that Get has returned must not change when the row is written again.
func checkSlicesAreKept(t *testing.T, table state.Table) {
	Write(t, table, Set("a", "first"))
	v, _, err := table.Get([]byte("a"))
	if err != nil {
		t.Fatal(err)
	}
	for i := range 100 {
		Write(t, table, Set("a", fmt.Sprintf("other %d", i)))
	}
	if string(v) != "first" {
		t.Fatalf("the value became %q", v)
	}
}

func checkBinaryKeys(t *testing.T, table state.Table) {
	keys := []string{"\x00", "\x00\x00", "\x00\xff", "\x7f", "\x80", "\xff", "\xff\xff"}
	var want []string
	for _, k := range keys {
		Write(t, table, Set(k, "v"))
		want = append(want, k+"=v")
	}
	wantRows(t, Rows(t, table, "", ""), want...)
	wantRows(t, Rows(t, table, "\x80", "\xff\xff"), "\x80=v", "\xff=v")
}
