// Command datanode stores blocks on the disks of one machine.
package main

import (
	"os"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/security/publicroots"
)

func main() {
	publicroots.Trust()
	os.Exit(datanode.Program().Main())
}
