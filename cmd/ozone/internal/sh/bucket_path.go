package sh

import (
	"context"
	"fmt"
	"html"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// defaultEndpoint is the address of a separately started gateway on this machine.
const defaultEndpoint = "http://localhost:9878"

// NewBucketPathCommand returns "ozone sh bucket path", which "ozone s3 path" reuses.
func NewBucketPathCommand(s *cli.Session) *cobra.Command {
	var hadoop bool
	var endpoint string
	cmd := &cobra.Command{
		Use:   "path <bucket>",
		Short: "Show the volume of an S3 bucket",
		Long: `Show the volume of an S3 bucket and its Ozone file system URI. A bucket
that was created through S3 is in the volume "s3" + the access key in lower case.

With --hadoop, print the properties for core-site.xml with which Hadoop and Spark open that URI
through S3A. They contain no keys: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY for Hadoop.

  ozone sh bucket path bucket1
  ozone sh bucket path s3://bucket1
  ozone sh bucket path bucket1 --hadoop --endpoint https://s3.example.com`,
		RunE: s.OnURI(cli.ParseS3Bucket, func(ctx context.Context, a cli.URI, c cli.Cluster, _ []string) error {
			if endpoint != "" && !hadoop {
				return cli.Usagef("--endpoint needs --hadoop")
			}
			b, err := c.GetBucket(ctx, a.BucketRef(), "")
			if err != nil {
				return err
			}
			if hadoop {
				return printHadoopProperties(s, b, a.Host, endpoint)
			}
			if s.Verbose {
				fmt.Fprintf(s.Out, "Mapping created for S3Bucket is : %s/%s\n", b.Volume, b.Ref().Bucket)
			}
			fmt.Fprintf(s.Out, "Volume name for S3Bucket is : %s\n", b.Volume)
			return s.Printf("Ozone FileSystem Uri is : %s\n", fileSystemURI(b.Ref()))
		}),
	}
	cmd.Flags().BoolVar(&hadoop, "hadoop", false, "print the properties with which Hadoop opens the URI")
	cmd.Flags().StringVarP(&endpoint, "endpoint", "e", "",
		"`URL` at which Hadoop reaches S3 (default: that of the store on this machine)")
	return cmd
}

// fileSystemURI returns the URI of a bucket for "ozone fs". Dots separate the names in o3fs, so names that contain
// dots need ofs.
func fileSystemURI(ref client.BucketRef) string {
	if strings.Contains(ref.Volume+ref.Bucket, ".") {
		return "ofs:///" + ref.Volume + "/" + ref.Bucket
	}
	return "o3fs://" + ref.Bucket + "." + ref.Volume
}

// printHadoopProperties prints a core-site.xml for a bucket. host is the om in the bucket's URI, or "". An empty
// endpoint stands for that of the store on this machine.
func printHadoopProperties(s *cli.Session, b client.Bucket, host, endpoint string) error {
	if !b.S3 {
		return ozerr.New(ozerr.InvalidRequest, `Hadoop uses S3, where this bucket has no name: `+
			`give it one with "ozone sh bucket link %s /s3v/NAME"`, bucketPath(b))
	}
	if endpoint == "" {
		endpoint = s.RunningS3(host)
	}
	if endpoint == "" {
		endpoint = defaultEndpoint
		fmt.Fprintf(s.Err, "If Hadoop does not reach S3 at %s, add --endpoint.\n", endpoint)
	}
	if !isPlainEndpoint(endpoint) {
		return cli.Usagef("--endpoint needs a URL such as %s, without keys or a path", defaultEndpoint)
	}
	var out strings.Builder
	out.WriteString("<configuration>\n")
	for _, property := range hadoopProperties(b, endpoint) {
		fmt.Fprintf(&out, "  <property><name>%s</name><value>%s</value></property>\n",
			html.EscapeString(property.name), html.EscapeString(property.value))
	}
	return s.Printf("%s</configuration>\n", out.String())
}

func isPlainEndpoint(endpoint string) bool {
	u, err := url.Parse(endpoint)
	if err != nil || u.Host == "" {
		return false
	}
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	return isHTTP && strings.TrimSuffix(endpoint, "/") == u.Scheme+"://"+u.Host
}

type hadoopProperty struct{ name, value string }

// hadoopProperties returns the settings that let Hadoop open a bucket by its o3fs:// or ofs:// URI. They make ViewFS,
// Hadoop's table of mount points, redirect the URI to S3A, Hadoop's S3 client.
func hadoopProperties(bucket client.Bucket, endpoint string) []hadoopProperty {
	scheme, location, _ := strings.Cut(fileSystemURI(bucket.Ref()), "://")
	var mountPoint string
	if scheme == "ofs" {
		// In ofs:///volume/bucket, the location is a path. Mount that path.
		mountPoint = "fs.viewfs.mounttable.default.link." + location
	} else {
		// In o3fs://bucket.volume, the location is a host name. Mount all paths of that host.
		mountPoint = "fs.viewfs.mounttable." + location + ".linkFallback"
	}
	return []hadoopProperty{
		{"fs." + scheme + ".impl", "org.apache.hadoop.fs.viewfs.ViewFileSystemOverloadScheme"},
		{mountPoint, "s3a://" + bucket.Name + "/"},
		{"fs.s3a.endpoint", endpoint},
		{"fs.s3a.endpoint.region", "us-east-1"}, // the store accepts signatures for any region
		{"fs.s3a.path.style.access", "true"},
	}
}
