// Package released checks what today's code promises to the users of released versions. Each commit in cluster.Releases
// has a folder in integration/testdata/released, with its stored data:
//
//   - data.tar.zst is the data folder of a small cluster that ran this commit, with one
//     object of each kind. expected.sha256 and stat.json have the expected content. With
//     has-s3, it also has what S3 clients stored.
//   - server.tar.zst has the folders of an `ashlar server` with one thing of each kind, and server.json
//     what clients saw. With root.key, which protects nothing else, they are encrypted. Package
//     integration/server opens them.
//
// Only the folder of the last release also has its interfaces:
//
//   - api.zip.zst has the exported names of the supported packages, as `apidiff -w` writes them, and the package
//     comment of client. The calls that it lists for Ashlar's own tools are not frozen.
//   - commands.txt lists the commands, their flags and variables; package cli tests them.
//   - settings.txt lists the keys of the configuration file, their variables and defaults.
//   - routes.txt lists the HTTP routes of each port.
//   - values.yaml has the defaults of the chart; package integration/dist tests them.
//
// Invariants: the stored data of every release can be read completely; its folder accepts new data and opens again
// afterwards. What the interfaces of the last release accepted is still accepted, unless removed_test.go lists it and the
// changelog names it.
//
// To add a release, check out its commit, and with DIR as its new folder:
//
//	make build api
//	integration/testdata/released/make bin/ashlar DIR
//	bin/ashlar root-key new DIR/root.key
//	touch DIR/has-level6 DIR/has-level7 DIR/has-level8
//	integration/testdata/released/server.py make bin/ashlar DIR
//	integration/testdata/released/record DIR
//
// Then, on the main branch:
//
//  1. Copy the chart's values.yaml to DIR. Move routes.txt there from the release before, and bring it up to date with
//     docs/internals/roles.md.
//  2. Delete the other interfaces of the release before. Never change its stored data.
//  3. Add the commit to cluster.Releases. Empty the lists in removed_test.go and cmd/ashlar/cli/released_test.go, and the
//     corrections of integration/miniowire.
//  4. Raise release.Number, the chart's version and both constants FeatureLevel. List the fields of the released level in
//     metaserver/state/record/internal/levels and metaserver/state/testdata/golden.
//  5. Raise featurelevel.Floor and FloorRelease to those of the new release. Delete the checks of lower levels and the
//     fallbacks for older peers, with their tests. The state keeps its rules, and the readers of stored formats stay.
package released
