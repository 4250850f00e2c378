// Package config lets users set every flag in four places. The first one that has a
// value wins: command line, environment, configuration file, default.
//
// A flag's key is the path of its command and its name, joined by dots: `ashlar
// metaserver --dir` is `metaserver.dir`. A flag of every command, such as `--endpoints`,
// is just `endpoints`. In the environment, the key is written in capitals, with
// underscores, after ASHLAR_ (ASHLAR_METASERVER_DIR, ASHLAR_ENDPOINTS). The file is YAML,
// and each dot of the key is a nested mapping:
//
//	endpoints: [127.0.0.1:7400, 127.0.0.1:7401]
//	metaserver:
//	  dir: /var/lib/ashlar
//
// Invariants. The flags are the only list of keys, so all places accept the same keys,
// except that flags which accept a loss work only on the command line ([IsConfirmation]).
// A key of the file that no flag has, or that occurs twice, is an error that names the
// line. Values from all places go through the flag's own parser, and an error names the
// place of the value.
package config
