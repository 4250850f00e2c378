package main

import (
	_ "embed"
	_ "image/png"
	_ "time/tzdata"
)
