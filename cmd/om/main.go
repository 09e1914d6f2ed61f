// Command om is the metadata server.
package main

import (
	"os"

	"github.com/mini-ozone/mini-ozone/internal/security/publicroots"
	"github.com/mini-ozone/mini-ozone/om"
)

func main() {
	publicroots.Trust()
	os.Exit(om.Program().Main())
}
