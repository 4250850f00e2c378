# Buckets, settings and keys of an Ashlar cluster.
#
#   ashlar apply setup.yaml --dry-run      print what would change
#   ashlar apply setup.yaml                change it
#   ashlar server DIR --setup setup.yaml   change it at each start
#
# Every section and every setting is optional. Access that you remove from this file ends, but nothing is deleted.
# This example needs the environment variable APP_SECRET_KEY.

cluster:
  gc-grace: 2h # how long garbage collection keeps a block that no object uses
  copies: auto # the replication factor: 1 to 5, or auto to follow the disks, up to 3
  quorum: auto # the write quorum: how many copies a write waits for

buckets:
  logs: # a bucket without settings

  backups:
    trash: 30d # keep deleted and overwritten objects for this time, or off
    block-public-access: true
    ownership: BucketOwnerEnforced # no access control lists; the default is ObjectWriter

  cache:
    copies: 1 # the replication factor: 1 to 5, or default for the cluster's

  ledger:
    owner: finance # keys of this owner can use the bucket; the default is ashlar
    versioning: enabled
    quota: 500GiB # or off; it counts noncurrent versions and the trash too
    quota-objects: 1000000
    # lock: true # object lock; it cannot be turned off again
    # retention: governance:30d # locks each new version; or compliance:30d, or none
    lifecycle: # replaces all rules; [] removes them
      - id: drafts
        prefix: drafts/
        expire-noncurrent-after: 90d
    policy: # or policy-file with S3's JSON; none removes it
      Version: "2012-10-17"
      Statement:
        - Effect: Deny
          Principal: "*"
          Action: s3:DeleteObjectVersion
          Resource: arn:aws:s3:::ledger/final/*

  photos:
    trash: 7d
    versioning: enabled # keep every version of each object
    acl: private # who else may list and write: public-read, public-read-write or authenticated-read
    tags: # replaces all tags; {} removes them
      team: web
    cors: # replaces all rules; [] removes them
      - origins: ["https://app.example.com"]
        methods: [GET, PUT]
        headers: ["*"]
        expose-headers: [ETag]
        max-age: 1h

keys:
  # A key that a program already has. Instead of id, id-env names a variable. Instead of secret-env, secret-file
  # names a file with the secret alone. key-file names an AWS credentials file or a .env file that has both.
  app:
    id: photo-app
    secret-env: APP_SECRET_KEY
    allow:
      - all:photos
      - read,list:logs/app/

  # A key without a secret gets one. It is printed once, when the key is made.
  backup:
    allow: ["write,list:backups"]
    expires: 365d # counted from when the key is made, or ashlar apply changes this period
    revoked: false # true revokes the key permanently; removing it from the file does not

# The value off removes a limit. Each S3 gateway applies rate limits by itself, and the SDK bypasses them.
limits:
  owners:
    ashlar: # the default owner
      quota: 100TiB # for all its buckets together; quota-objects and quota-buckets limit their numbers
  keys: # a name from above, or an id; the section users is alike
    backup:
      requests: 200 # per second
      bandwidth: 100MiB # per second
