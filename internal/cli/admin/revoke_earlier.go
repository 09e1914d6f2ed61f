package admin

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"
)

// earlierLines is how many lines a revocation prints about the time before --since.
const earlierLines = 10

// nameEarlierChanges prints what a revocation of the whole history would take back in addition. Thieves prepare their
// access before they do the damage by which an operator chooses the time.
func (r *revocation) nameEarlierChanges(ctx context.Context) error {
	var found strings.Builder
	whole := &revocation{
		c: r.c, out: &found, name: r.name, since: time.Unix(1, 0), began: r.began, dryRun: true,
		shown: map[string]bool{},
	}
	if err := whole.closeIAM(ctx); err != nil {
		return err
	}
	buckets, err := presentAndDeletedBuckets(ctx, r.c)
	for _, b := range buckets {
		err = cmp.Or(err, whole.closeBucket(ctx, b))
	}
	if err != nil || whole.steps == 0 {
		return err
	}
	fmt.Fprintln(r.out, "Warning: changes from before --since stay. "+
		"If the theft began earlier, repeat the command with an earlier time, which can also do this:")
	for i, line := range strings.Split(strings.TrimSpace(found.String()), "\n") {
		if i == earlierLines {
			fmt.Fprintln(r.out, "  and more, which --dry-run with an earlier time lists")
			break
		}
		fmt.Fprintln(r.out, " ", line)
	}
	return nil
}
