// Package s3 keeps backups and archives in Amazon S3, or in another store with its API. It implements backup.Folder with
// the library minio-go.
//
//	dir, err := s3.Open(ctx, "s3://my-bucket/vegadb/monday")
//	manifest, err := backup.Take(ctx, client, dir, backup.Options{})
//
// # Settings
//
//	AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL    the store, if it is not Amazon's
//	AWS_REGION, AWS_DEFAULT_REGION           default: the store is asked
//	AWS_CA_BUNDLE                            the authorities to trust instead of the system's
//
// Credentials come from the first of these that has any: AWS_ACCESS_KEY_ID with AWS_SECRET_ACCESS_KEY and
// AWS_SESSION_TOKEN; the profile AWS_PROFILE of ~/.aws/credentials; the role of the pod, task or machine.
//
// # Requirements for the store
//
// A read or a listing shows every completed write, and an upload in parts appears only at its completion. It
// does not rely on the order of a listing, on conditional writes or on the store's checksums, in which
// stores differ (docs/decisions/0073).
//
// # Limits
//
// An upload takes up to 24 MiB of memory, and a download 8 MiB. A file has at most 156 GiB. A request fails after
// a minute without progress, and after ten attempts.
package s3
