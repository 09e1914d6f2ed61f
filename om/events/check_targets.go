package events

import (
	"fmt"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// CheckTargets returns an error if req configures notifications for an unknown target. The leader calls it before it
// logs req, so a replay does not depend on the settings.
func (d *Dispatcher) CheckTargets(req *ompb.Request) error {
	for _, r := range rulesIn(req) {
		if err := d.checkARN(r.Arn); err != nil {
			return err
		}
	}
	return nil
}

// checkARN returns an error unless arn names a target. Emulators make up regions and accounts, so these count only for
// a queue on AWS, where the same name in another account is somebody else's queue.
func (d *Dispatcher) checkARN(arn string) error {
	refuse := func(advice string) error {
		return ozerr.New(ozerr.InvalidArgument,
			"Unable to validate the following destination configurations: %s. %s", arn, advice)
	}
	name := notification.Target(arn)
	account, isQueue := notification.AccountOfQueue(arn)
	s := d.senders[name]
	switch {
	case s == nil && isQueue:
		return refuse(fmt.Sprintf("Start the store with this queue's URL as a target: "+
			"mini.om.notification.targets=%s=sqs:http://HOST:PORT/%s/%[1]s", name, account))
	case s == nil:
		return refuse(`Start the store with this target: mini.om.notification.targets, or MINIO_NOTIFY_* for ` +
			`"ozone server"`)
	}
	q, isSQS := s.target.publisher.(*sqsTarget)
	isOnAWS := isSQS && q.arn != ""
	if isQueue && isOnAWS && arn != q.arn {
		return refuse("The target of this name is the queue " + q.arn + ": use that ARN")
	}
	return nil
}
