package mc

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"

	"github.com/minio/minio-go/v7/pkg/policy"
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/internal/cli"
)

func (s *session) newAnonymousCommand() *cobra.Command {
	set := command("set private|download|upload|public ALIAS/BUCKET[/PREFIX]...", "Set what anonymous users may do",
		func(ctx context.Context, args []string) error { return s.setAnonymous(ctx, args[0], args[1:]) })
	get := s.bucketCommand("get ALIAS/BUCKET[/PREFIX]", "Show what anonymous users may do",
		func(ctx context.Context, t target) error {
			p, err := readPolicy(ctx, t)
			if err != nil {
				return err
			}
			access := "custom"
			for _, word := range []string{"private", "download", "upload", "public"} {
				if cli.AnonymousAccess[word] == policy.GetPolicy(p.Statements, t.bucket, t.key) {
					access = word
				}
			}
			return s.print(document{"bucket": t.String(), "permission": access}, "Access permission for `%s` is `%s`\n",
				t, access)
		})
	list := s.bucketCommand("list ALIAS/BUCKET[/PREFIX]", "List what anonymous users may do in each folder",
		func(ctx context.Context, t target) error {
			p, err := readPolicy(ctx, t)
			if err != nil {
				return err
			}
			access := policy.GetPolicies(p.Statements, t.bucket, t.key)
			for _, resource := range slices.Sorted(maps.Keys(access)) {
				d := document{"bucket": resource, "permission": access[resource]}
				if err := s.print(d, "%s => %s\n", resource, access[resource]); err != nil {
					return err
				}
			}
			return nil
		})
	setJSON := command("set-json FILE ALIAS/BUCKET...", "Set the bucket policy",
		func(ctx context.Context, args []string) error {
			content, err := os.ReadFile(args[0])
			if err != nil {
				return err
			}
			return s.eachBucket(ctx, args[1:], func(ctx context.Context, t target) error {
				return t.SetBucketPolicy(ctx, t.bucket, string(content))
			})
		})
	getJSON := s.bucketCommand("get-json ALIAS/BUCKET", "Print the bucket policy",
		func(ctx context.Context, t target) error {
			content, err := t.GetBucketPolicy(ctx, t.bucket)
			fmt.Fprintln(s.out, content)
			return err
		})
	cmd := group("anonymous", "Manage the access of anonymous users", set, get, list, setJSON, getJSON)
	cmd.Aliases = []string{"policy"}
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error { // the oldest form: policy download ALIAS/BUCKET
		if len(args) > 1 && cli.AnonymousAccess[args[0]] != "" {
			return s.setAnonymous(cmd.Context(), args[0], args[1:])
		}
		return run(cmd, args)
	}
	return cmd
}

func (s *session) setAnonymous(ctx context.Context, word string, paths []string) error {
	access, ok := cli.AnonymousAccess[word]
	if !ok {
		return fmt.Errorf("%q is none of private, download, upload and public", word)
	}
	return s.eachBucket(ctx, paths, func(ctx context.Context, t target) error {
		p, err := readPolicy(ctx, t)
		if err != nil {
			return err
		}
		p.Statements = policy.SetPolicy(p.Statements, access, t.bucket, t.key)
		content := []byte(nil) // deletes the policy
		if len(p.Statements) > 0 {
			if content, err = json.Marshal(p); err != nil {
				return err
			}
		}
		err = t.SetBucketPolicy(ctx, t.bucket, string(content))
		return s.confirm(err, "Access permission for `%s` is set to `%s`\n", t, word)
	})
}

// readPolicy returns the policy of the bucket, an empty one if it has none.
func readPolicy(ctx context.Context, t target) (*policy.BucketAccessPolicy, error) {
	p := &policy.BucketAccessPolicy{Version: "2012-10-17"}
	content, err := t.GetBucketPolicy(ctx, t.bucket)
	if err != nil || content == "" {
		return p, err
	}
	return p, json.Unmarshal([]byte(content), p)
}
