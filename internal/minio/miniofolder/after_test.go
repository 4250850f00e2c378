package miniofolder

import (
	"slices"
	"testing"

	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
)

func TestListingResumesAfterEachName(t *testing.T) {
	drives, _ := miniotest.Unpack(t, "four-drives")
	store, err := Open(t.Context(), Config{Folders: drives})
	if err != nil {
		t.Fatal(err)
	}
	listAfter := func(after string) (names []string) {
		for o, err := range store.ObjectsAfter(t.Context(), "plain", "", after) {
			if err != nil {
				t.Fatal(err)
			}
			names = append(names, o.Name)
		}
		return names
	}
	all := listAfter("")
	if !slices.Contains(all, "dir/") || !slices.Contains(all, "outer") {
		t.Fatalf("the listing is %q", all)
	}
	for i, name := range all {
		if got := listAfter(name); !slices.Equal(got, all[i+1:]) {
			t.Errorf("after %q: got %q, want %q", name, got, all[i+1:])
		}
	}
}
