package mc

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7/pkg/notification"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// eventNames maps each word to the events that it stands for.
var eventNames = map[string][]notification.EventType{
	"put":     {notification.ObjectCreatedAll},
	"delete":  {notification.ObjectRemovedAll},
	"get":     {notification.ObjectAccessedAll},
	"replica": {"s3:Replication:*"},
	"ilm":     {"s3:ObjectTransition:*", "s3:ObjectRestore:*"},
}

// eventFilter are the flags that select the events of a rule.
type eventFilter struct {
	words          []string
	prefix, suffix string
}

func (e *eventFilter) addFlags(f *pflag.FlagSet) {
	f.StringSliceVar(&e.words, "event", []string{"put", "delete", "get"}, "`events`: put, delete, get, replica, ilm")
	f.StringVar(&e.prefix, "prefix", "", "`prefix` of the keys")
	f.StringVar(&e.suffix, "suffix", "", "`suffix` of the keys")
}

func (e *eventFilter) events() (all []notification.EventType, err error) {
	for _, word := range e.words {
		if eventNames[word] == nil {
			return nil, fmt.Errorf("--event: %q is none of put, delete, get, replica and ilm", word)
		}
		all = append(all, eventNames[word]...)
	}
	return all, nil
}

func texts(events []notification.EventType) []string {
	all := make([]string, len(events))
	for i, e := range events {
		all[i] = string(e)
	}
	return all
}

func (s *session) newEventCommand() *cobra.Command {
	return group("event", "Manage notifications about changes of a bucket", s.newEventAddCommand(),
		s.newEventListCommand(), s.newEventRemoveCommand())
}

func (s *session) newEventAddCommand() *cobra.Command {
	var filter eventFilter
	var ignoreExisting bool
	cmd := s.settingCommand("add ALIAS/BUCKET ARN", "Send events to a target, such as arn:minio:sqs::ID:webhook",
		func(ctx context.Context, t target, args []string) error {
			arn, err := notification.NewArnFromString(args[0])
			if err != nil {
				return err
			}
			events, err := filter.events()
			if err != nil {
				return err
			}
			rule := notification.NewConfig(arn)
			rule.AddEvents(events...)
			if filter.prefix != "" {
				rule.AddFilterPrefix(filter.prefix)
			}
			if filter.suffix != "" {
				rule.AddFilterSuffix(filter.suffix)
			}
			return editSetting(ctx, func(ctx context.Context) error {
				c, err := t.GetBucketNotification(ctx, t.bucket)
				if err != nil {
					return err
				}
				exists := slices.ContainsFunc(c.QueueConfigs, func(q notification.QueueConfig) bool {
					return q.Queue == args[0] && q.Equal(events, filter.prefix, filter.suffix)
				})
				if exists && ignoreExisting {
					return nil
				}
				errDuplicate := errors.New("there is such a rule already")
				if exists {
					return errDuplicate
				}
				if added := c.AddQueue(rule); !added { // the rule overlaps with another one
					return errDuplicate
				}
				err = t.SetBucketNotification(ctx, t.bucket, c)
				return s.printIfOK(err, "Successfully added %s\n", args[0])
			})
		})
	filter.addFlags(cmd.Flags())
	cmd.Flags().BoolVarP(&ignoreExisting, "ignore-existing", "p", false, "succeed if there is such a rule")
	return cmd
}

func (s *session) newEventListCommand() *cobra.Command {
	return s.settingCommand("list ALIAS/BUCKET [ARN]", "List the rules",
		func(ctx context.Context, t target, args []string) error {
			c, err := t.GetBucketNotification(ctx, t.bucket)
			if err != nil {
				return err
			}
			for _, q := range c.QueueConfigs {
				if len(args) == 1 && q.Queue != args[0] {
					continue
				}
				if err := s.printRule(q); err != nil {
					return err
				}
			}
			return nil
		})
}

func (s *session) printRule(q notification.QueueConfig) error {
	filter := map[string]string{}
	if q.Filter != nil {
		for _, r := range q.Filter.S3Key.FilterRules {
			filter[strings.ToLower(r.Name)] = r.Value
		}
	}
	events := texts(q.Events)
	prefix := filter["prefix"]
	suffix := filter["suffix"]
	d := document{"id": q.ID, "arn": q.Queue, "event": events, "prefix": prefix, "suffix": suffix}
	return s.print(d, "%s   %s   Filter: prefix=%q suffix=%q\n", q.Queue, strings.Join(events, ","), prefix, suffix)
}

func (s *session) newWatchCommand() *cobra.Command {
	var filter eventFilter
	cmd := s.bucketCommand("watch ALIAS/BUCKET[/PREFIX]", "Print the changes of a bucket until it is stopped",
		func(ctx context.Context, t target) error {
			events, err := filter.events()
			if err != nil {
				return err
			}
			prefix := t.key + filter.prefix
			for info := range t.ListenBucketNotification(ctx, t.bucket, prefix, filter.suffix, texts(events)) {
				if info.Err != nil && ctx.Err() == nil { // Ctrl-C is the normal end
					return info.Err
				}
				for _, r := range info.Records {
					key, err := url.QueryUnescape(r.S3.Object.Key)
					if err != nil {
						return err
					}
					path := t.alias + "/" + t.bucket + "/" + key
					event := document{"time": r.EventTime, "size": r.S3.Object.Size, "path": path, "type": r.EventName}
					d := document{"events": event, "source": r.Source}
					if err := s.print(d, "[%s] %7s %s %s\n", r.EventTime, size(r.S3.Object.Size), r.EventName,
						path); err != nil {
						return err
					}
				}
			}
			return nil
		})
	filter.addFlags(cmd.Flags())
	cmd.Flags().StringSliceVar(&filter.words, "events", []string{"put", "delete", "get"}, "the same as --event")
	cmd.Flags().BoolP("recursive", "r", false, "no effect: folders are always included")
	return cmd
}

func (s *session) newEventRemoveCommand() *cobra.Command {
	var force bool
	cmd := s.settingCommand("remove ALIAS/BUCKET [ARN]", "Remove the rules of a target, or all with --force",
		func(ctx context.Context, t target, args []string) error {
			if len(args) == 0 && !force {
				return errors.New("expected the ARN of a target, or --force to remove all rules")
			}
			if len(args) == 0 {
				return t.RemoveAllBucketNotification(ctx, t.bucket)
			}
			return editSetting(ctx, func(ctx context.Context) error {
				c, err := t.GetBucketNotification(ctx, t.bucket)
				if err != nil {
					return err
				}
				before := len(c.QueueConfigs)
				c.QueueConfigs = slices.DeleteFunc(c.QueueConfigs,
					func(q notification.QueueConfig) bool { return q.Queue == args[0] })
				if len(c.QueueConfigs) == before {
					return fmt.Errorf("there is no rule for %s", args[0])
				}
				err = t.SetBucketNotification(ctx, t.bucket, c)
				return s.printIfOK(err, "Successfully removed %s\n", args[0])
			})
		})
	cmd.Flags().BoolVar(&force, "force", false, "remove all rules")
	return cmd
}
