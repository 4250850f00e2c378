package integration

import "os"

var inherited = os.Environ()
