package client_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/tier"
)

func testFind(t *testing.T, w *world) {
	tier.Need(t, tier.CI)
	ctx := t.Context()
	red := client.Tags{"color": "red"}
	w.put(w.bucket, "a/1.jpg", make([]byte, 1), client.WithTags(client.Tags{"color": "red", "shape": "round"}))
	w.put(w.bucket, "a/2.png", make([]byte, 2), client.WithTags(red))
	w.put(w.bucket, "b/3.jpg", make([]byte, 3), client.WithTags(red))
	w.put(w.bucket, "b/4.jpg", make([]byte, 4))
	want := func(names string, query client.Query, opts ...client.Option) {
		t.Helper()
		var found []string
		for o, err := range w.c.Find(ctx, w.bucket, query, opts...) {
			if err != nil || (o.Tags["color"] == "red") != (query.Tags != nil) {
				t.Fatalf("%+v: %+v, %v", query, o, err)
			}
			found = append(found, o.Name)
		}
		if got := strings.Join(found, " "); got != names {
			t.Errorf("%+v: found %q, want %q", query, got, names)
		}
	}
	want("a/1.jpg a/2.png b/3.jpg", client.Query{Tags: red}, client.WithPageSize(1), client.WithLevel(client.Session))
	want("a/1.jpg", client.Query{Tags: client.Tags{"color": "red", "shape": "round"}})
	want("a/2.png", client.Query{Tags: red}, client.WithPrefix("a/"), client.StartAfter("a/1.jpg"))
	want("b/3.jpg", client.Query{Name: "*.jpg", MinSize: 2, SizeBelow: 4})

	o, err := w.c.Stat(ctx, w.bucket, "b/4.jpg")
	if err != nil {
		t.Fatal(err)
	}
	want("b/4.jpg", client.Query{Name: "4.*", ModifiedSince: o.Modified, ModifiedBefore: o.Modified.Add(time.Nanosecond)})
	want("", client.Query{Name: "4.*", ModifiedSince: o.Modified.Add(time.Nanosecond)})
	want("", client.Query{Name: "4.*", ModifiedBefore: o.Modified})

	if err := errors.Join(w.c.Delete(ctx, w.bucket, "a/2.png"), w.c.SetAttributes(ctx, w.bucket, "b/4.jpg", client.AttributeChange{Tags: red})); err != nil {
		t.Fatal(err)
	}
	want("a/1.jpg b/3.jpg b/4.jpg", client.Query{Tags: red})

	for _, query := range []client.Query{{Name: "["}, {MinSize: -1}, {Tags: client.Tags{"": "x"}}} {
		var last error
		for _, last = range w.c.Find(ctx, w.bucket, query) {
		}
		if !errors.Is(last, client.ErrInvalidArgument) {
			t.Errorf("%+v: %v", query, last)
		}
	}
}

// Find objects by a tag and by their names.
func ExampleClient_Find() {
	ctx := context.Background()
	c, err := exampleClient(ctx)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer c.Close()
	for name, project := range map[string]string{"moon.pdf": "apollo", "moon.txt": "apollo", "orbit.pdf": "gemini"} {
		if _, err := c.Put(ctx, "plans", name, strings.NewReader("draft"), client.WithTags(client.Tags{"project": project})); err != nil {
			fmt.Println(err)
			return
		}
	}
	for o, err := range c.Find(ctx, "plans", client.Query{Tags: client.Tags{"project": "apollo"}, Name: "*.pdf"}) {
		if err != nil {
			fmt.Println(err)
			return
		}
		fmt.Println(o.Name, o.Tags)
	}
	// Output: moon.pdf map[project:apollo]
}
