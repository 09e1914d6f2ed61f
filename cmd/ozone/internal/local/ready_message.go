package local

import (
	"cmp"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// printReady prints the addresses of the cluster and commands to try.
func printReady(w io.Writer, c *standalone.Cluster, ephemeral bool, region string, took time.Duration) {
	endpoint := cli.ForPeople(c.Endpoint())
	om := cli.ForPeople(c.OMAddress())
	data := strings.Join(c.Folders(), " ")
	if ephemeral {
		data += " (removed at the end)"
	}
	fmt.Fprintf(w, `Mini Ozone is ready, after %.2f s.

  S3 endpoint   %s
  om            %s
`, took.Seconds(), cli.Listeners(c.Endpoint(), c.TLSEndpoint()), cli.Listeners(c.OMAddress()))
	if console := c.Console(); console != "" {
		fmt.Fprintf(w, "  web console   %s\n", cli.Listeners(console))
	}
	if pages := cli.Listeners(c.OMPages(), c.GatewayPages()); pages != "" {
		if c.Secure() {
			pages += " (any name, password from `" + shellHint(om, program()+" admin token") + "`)"
		}
		fmt.Fprintf(w, "  web pages     %s\n", pages)
	}
	fmt.Fprintf(w, `  data          %s
  datanodes     %d, replication %d
`, data, c.Datanodes(), c.Replication())
	if c.Secure() {
		printSecure(w, c.AdminKeyFile(), endpoint, om, region)
	} else {
		printOpen(w, endpoint, om, region)
	}
	fmt.Fprint(w, "\nCtrl-C stops it.\n")
}

func printOpen(w io.Writer, endpoint, om, region string) {
	fmt.Fprintf(w, `
OPEN MODE: authentication is off. Anyone who can connect to these ports can read and
delete everything.

Try in another terminal:

  export AWS_ACCESS_KEY_ID=thisisakey AWS_SECRET_ACCESS_KEY=any AWS_DEFAULT_REGION=%s
  aws --endpoint-url %s s3 mb s3://bucket1
  %s
`, region, endpoint, shellHint(om, program()+" sh bucket path bucket1"))
}

// printSecure prints how to create a user, which every request needs.
func printSecure(w io.Writer, keyFile, endpoint, om, region string) {
	// A user's secret is shown only once, and a bucket may have another owner. So each start suggests a new name.
	name := fmt.Sprintf("demo%04d", rand.IntN(10_000))
	fmt.Fprintf(w, `  admin key     %s

SECURE MODE: requests must be signed by a user. Create one in another terminal:

  eval "$(%s)"
  export AWS_DEFAULT_REGION=%s
  aws --endpoint-url %s s3 mb s3://%s
`, keyFile, shellHint(om, program()+" s3 getsecret -u "+name+" -e"), region, endpoint, name)
}

// regionOf returns the region for which clients sign their requests.
func regionOf(c *conf.Config) string { return cmp.Or(c.String("mini.s3g.region"), "us-east-1") }

// program returns the word with which a shell in any folder starts this program. "make run" does not put the program
// into PATH.
func program() string {
	path := os.Args[0]
	if absolute, err := filepath.Abs(path); err == nil && strings.Contains(path, "/") {
		path = absolute
	}
	return cli.ShellWord(path)
}

// shellHint adds --om to command unless om uses the default port.
func shellHint(om, command string) string {
	if _, port, err := net.SplitHostPort(om); err == nil && port == "9862" {
		return command
	}
	return command + " --om " + om
}
