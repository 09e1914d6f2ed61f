package cli

import (
	"fmt"
	"io"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketname"
)

// WarnIfHiddenFromS3 tells the user if S3 clients cannot use a bucket that a command has just created.
func WarnIfHiddenFromS3(w io.Writer, b client.Bucket) {
	if b.S3 {
		return
	}
	reason := "a bucket in another volume has that name in S3"
	if !bucketname.ValidS3(b.Name) {
		reason = "its name is not valid in S3"
	}
	path := "/" + b.Volume + "/" + b.Name
	fmt.Fprintf(w, "S3 clients cannot use %s, because %s.\n", path, reason)
	fmt.Fprintf(w, "To give it a name in S3, run: ozone sh bucket link %s /%s/NAME\n", path, S3Volume)
}
