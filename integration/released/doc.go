// Package released checks that today's code is backward compatible with released versions. Each commit in
// cluster.Releases has a folder in integration/testdata/released:
//
//   - data.tar.zst is the data folder of a small cluster that ran this commit, with one
//     object of each kind. expected.sha256 and stat.json have the expected content. With
//     has-s3, it also has what S3 clients stored.
//   - server.tar.zst has the folders of an `ashlar server` with one thing of each kind, and server.json
//     what clients saw. With root.key, which protects nothing else, they are encrypted. Package
//     integration/server opens them.
//   - api.zip.zst has the exported names of all importable packages, as `apidiff -m -w` writes them.
//     Only the last release has it, because it has all earlier names that still work.
//   - commands.txt lists the commands, their flags and variables; package cli tests them.
//   - settings.txt lists the keys of the configuration file, their variables and defaults.
//   - routes.txt lists the HTTP routes of each port.
//
// Invariants: stored data can be read completely; its folder accepts new data and opens
// again afterwards; a program that imports our packages still builds; a command line,
// a configuration and a route that worked are still accepted.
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
// Then copy the chart's values.yaml and the last routes.txt to DIR, and add the new paths of docs/internals/roles.md.
// Remove api.zip.zst of the release before, empty the list of moved packages in sdk_test.go, and add the commit to
// cluster.Releases. Raise release.Number and the chart's version, and check that release.Previous names the oldest
// release of each feature level. Leave featurelevel.Floor, so that a cluster that skips a release keeps its way
// back. Change nothing else in the folder of a release.
package released
