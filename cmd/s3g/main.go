// Command s3g is the S3 gateway.
package main

import (
	"os"

	"github.com/mini-ozone/mini-ozone/internal/security/publicroots"
	"github.com/mini-ozone/mini-ozone/s3g"
)

func main() {
	publicroots.Trust()
	os.Exit(s3g.Program().Main())
}
