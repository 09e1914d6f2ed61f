// Command s3g is the S3 gateway.
package main

import (
	"os"

	"github.com/mini-ozone/mini-ozone/backup/gateway"
	"github.com/mini-ozone/mini-ozone/internal/security/publicroots"
)

func main() {
	publicroots.Trust()
	os.Exit(gateway.Program().Main())
}
