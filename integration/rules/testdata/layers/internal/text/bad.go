package text

import _ "github.com/ashlar/ashlar/client"
