//go:build scenarios

package integration_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// nights is the length of a series of backups.
const nights = 10

// shopSchema has a table that changes everywhere (customers), one that changes near its end (orders), one that only
// grows (order_lines), and one that also loses its oldest rows (events). fill_day adds the rows of one day.
const shopSchema = `
CREATE TABLE customers (id int PRIMARY KEY, name text, email text, last_login timestamp);
CREATE TABLE orders (id serial PRIMARY KEY, day int, customer int, placed timestamp, status text, total numeric(8,2));
CREATE TABLE order_lines (id serial PRIMARY KEY, order_id int, product int, amount int, price numeric(8,2));
CREATE TABLE events (id serial PRIMARY KEY, day int, at timestamp, session uuid, detail jsonb);
CREATE FUNCTION moment(d int) RETURNS timestamp RETURN timestamp '2025-01-01' + (d + random()) * interval '1 day';
CREATE PROCEDURE fill_day(d int) LANGUAGE sql AS $$
	WITH new AS (
		INSERT INTO orders (day, customer, placed, status, total)
		SELECT d, random() * 20000, moment(d), 'open', random() * 500 FROM generate_series(1, 1200) RETURNING id)
	INSERT INTO order_lines (order_id, product, amount, price)
	SELECT id, random() * 5000, 1 + random() * 3, random() * 200 FROM new, generate_series(1, 4);
	INSERT INTO events (day, at, session, detail)
	SELECT d, moment(d), md5(random()::text)::uuid, jsonb_build_object('path', '/products/' || (random() * 5000)::int, 'ms', (random() * 900)::int)
	FROM generate_series(1, 1500);
$$;
SELECT setseed(0);
INSERT INTO customers SELECT i, 'Customer ' || i, left(md5(i::text), 12) || '@example.com', moment(0) FROM generate_series(1, 20000) i;
DO $$ BEGIN FOR d IN 1..100 LOOP CALL fill_day(d); END LOOP; END $$;
UPDATE orders SET status = 'delivered' WHERE day < 98;
VACUUM FULL;
`

// shopDay is what happens on day %[1]d.
const shopDay = `
SELECT setseed(%[1]d / 1000.0);
CALL fill_day(%[1]d);
UPDATE orders SET status = 'delivered' WHERE day = %[1]d - 3;
UPDATE orders SET status = 'returned' WHERE day BETWEEN %[1]d - 14 AND %[1]d - 4 AND random() < 0.005;
UPDATE customers SET last_login = moment(%[1]d) WHERE random() < 0.05;
DELETE FROM events WHERE day <= %[1]d - 100;
VACUUM;
`

// databaseDumps returns what pg_dump prints each night for the database of a shop.
func databaseDumps(t *testing.T) map[string][]byte {
	db := startPostgres(t)
	db.run(shopSchema, "psql", "--set", "ON_ERROR_STOP=1")
	dumps := map[string][]byte{}
	for night := range nights {
		db.run(fmt.Sprintf(shopDay, 101+night), "psql", "--set", "ON_ERROR_STOP=1")
		dumps[fmt.Sprintf("night-%d.sql", night)] = db.run("", "pg_dump")
	}
	return dumps
}

// diskImages returns the nightly images of an ext4 file system with a part of Go's source tree. Each night, ten files
// are written again with more content, and a log of 256 KiB replaces the one of three nights ago.
func diskImages(t *testing.T, random *rand.Rand) map[string][]byte {
	const root = "src/cmd/compile"
	dir, tree := t.TempDir(), readTree(t, root)
	image, names := filepath.Join(dir, "image"), slices.Sorted(maps.Keys(tree))
	runProgram(t, exec.Command(findProgram(t, "mke2fs"), "-q", "-t", "ext4", "-b", "4096", "-d", goTree(t, root), image, "48M"))
	images := map[string][]byte{}
	for night := range nights {
		var script strings.Builder
		write := func(name string, content []byte) {
			file := filepath.Join(dir, fmt.Sprint(script.Len()))
			if err := os.WriteFile(file, content, 0o600); err != nil {
				t.Fatal(err)
			}
			fmt.Fprintf(&script, "cd /%s\nwrite %s %s\n", filepath.Dir(name), file, filepath.Base(name))
		}
		for range 10 {
			name := names[random.IntN(len(names))]
			tree[name] = fmt.Appendf(tree[name], "\n// %x\n", randomBytes(random, 300))
			fmt.Fprintf(&script, "cd /%s\nrm %s\n", filepath.Dir(name), filepath.Base(name))
			write(name, tree[name])
		}
		if night >= 3 {
			fmt.Fprintf(&script, "cd /\nrm %d.log\n", night-3)
		}
		write(fmt.Sprint(night, ".log"), fmt.Appendf(nil, "%x", randomBytes(random, 128<<10)))
		change := exec.Command(findProgram(t, "debugfs"), "-w", "-f", "-", image)
		change.Stdin = strings.NewReader(script.String())
		runProgram(t, change)
		runProgram(t, exec.Command(findProgram(t, "e2fsck"), "-f", "-n", image))
		content, err := os.ReadFile(image)
		if err != nil {
			t.Fatal(err)
		}
		images[fmt.Sprintf("night-%d.img", night)] = content
	}
	return images
}

// runProgram returns what cmd prints.
func runProgram(t *testing.T, cmd *exec.Cmd) []byte {
	t.Helper()
	var complaints strings.Builder
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%.2000s\n%s", cmd, err, out, &complaints)
	}
	return out
}
