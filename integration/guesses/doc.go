// Package guesses types into `ashlar` what users of mc, aws, rclone, restic and Garage would type. Each command line must
// work, or fail without any change and name the right command.
//
// ASHLAR_TEST_BINARY names another release's command. With -v, the test prints its score.
package guesses
