// Makes the calls of minio-js. An older release reports and skips those that it lacks.
const Minio = require('minio')

const { ENDPOINT, MINIO_ROOT_USER: accessKey, MINIO_ROOT_PASSWORD: secretKey } = process.env
const [endPoint, port] = ENDPOINT.split(':')
const connect = (region) => new Minio.Client({ endPoint, port: Number(port), useSSL: false, accessKey, secretKey, region, partSize: 5 << 20 })
const c = connect('us-east-1')
const future = '2099-01-01T00:00:00.000Z'
const tags = { k: 'v w' }
const drain = (stream) => new Promise((resolve, reject) => stream.on('end', resolve).on('error', reject).resume())
let b, versionId

async function call(fixture, title, ...steps) {
  const response = await fetch(`http://${ENDPOINT}/-/${fixture}/${encodeURIComponent(title)}`)
  ;[b, versionId] = (await response.text()).split(' ')
  for (const step of steps) {
    try {
      await step()
    } catch (error) {
      console.log(`${title}: ${error}`.slice(0, 150))
    }
  }
}

async function main() {
  await call('none', 'buckets', () => connect().makeBucket(b, 'eu-west-1', { ObjectLocking: true }),
    () => connect().bucketExists(b), () => c.listBuckets(), () => c.removeBucket(b))
  for (const more of [{}, { MFADelete: 'Disabled' }, { ExcludeFolders: false }, { ExcludedPrefixes: [{ Prefix: 'dir/' }] }]) {
    await call('empty', `setBucketVersioning ${JSON.stringify(more)}`, () => c.setBucketVersioning(b, { Status: 'Enabled', ...more }), () => c.getBucketVersioning(b))
  }
  for (const [name, config] of Object.entries({
    Tagging: tags,
    Lifecycle: { Rule: [{ ID: 'rule', Status: 'Enabled', Filter: { Prefix: '' }, Expiration: { Days: '30' } }] },
    Encryption: { Rule: [{ ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'AES256' } }] },
    Replication: { role: 'role', rules: [{ ID: 'rule', Status: 'Enabled', Priority: 1, Destination: { Bucket: 'arn:aws:s3:::other' } }] },
  })) {
    await call('empty', `setBucket${name}`, () => c[`setBucket${name}`](b, config), () => c[`getBucket${name}`](b), () => c[`removeBucket${name}`](b))
  }
  const statement = () => ({ Effect: 'Allow', Principal: { AWS: ['*'] }, Action: ['s3:GetObject'], Resource: [`arn:aws:s3:::${b}/*`], Sid: '' })
  await call('empty', 'setBucketPolicy', () => c.setBucketPolicy(b, JSON.stringify({ Version: '2012-10-17', Statement: [statement()] })),
    () => c.getBucketPolicy(b), () => c.setBucketPolicy(b, ''))
  await call('empty', 'setBucketNotification', () => {
    const config = new Minio.NotificationConfig()
    const queue = new Minio.QueueConfig('arn:minio:sqs::hook:webhook')
    queue.addFilterSuffix('.txt')
    queue.addFilterPrefix('dir/')
    queue.addEvent(Minio.ObjectCreatedAll)
    config.add(queue)
    return c.setBucketNotification(b, config)
  }, () => c.getBucketNotification(b), () => c.removeAllBucketNotification(b))
  await call('lockable', 'setObjectLockConfig', () => c.setObjectLockConfig(b, { mode: 'GOVERNANCE', unit: 'Days', validity: 3 }),
    () => c.getObjectLockConfig(b), () => c.setObjectLockConfig(b, {}))
  await call('retained', 'putObjectRetention', () => c.putObjectRetention(b, 'a', { mode: 'GOVERNANCE', retainUntilDate: future, governanceBypass: true, versionId }),
    () => c.getObjectRetention(b, 'a', { versionId }), () => c.putObjectRetention(b, 'a', { governanceBypass: true }))
  await call('lockable', 'setObjectLegalHold', () => c.setObjectLegalHold(b, 'a', { status: 'ON', versionId }), () => c.getObjectLegalHold(b, 'a', { versionId }))
  await call('versions', 'setObjectTagging', () => c.setObjectTagging(b, 'a', tags, { versionId }),
    () => c.getObjectTagging(b, 'a', { versionId }), () => c.removeObjectTagging(b, 'a', { versionId }))
  await call('empty', 'putObject', () => c.putObject(b, 'a', 'data', 4, { 'Content-Type': 'a/b', k: 1 }), () => c.putObject(b, 'dir/', ''))
  await call('empty', 'putObject in parts', () => c.putObject(b, 'a', require('stream').Readable.from([Buffer.from('data')], { objectMode: false })))
  await call('versions', 'getObject and statObject', () => c.getObject(b, 'a', { versionId }).then(drain),
    () => c.getPartialObject(b, 'a', 1, 2).then(drain), () => c.statObject(b, 'a'))
  await call('tree', 'listObjects', () => drain(c.listObjects(b, 'dir/')), () => drain(c.listObjects(b, '', true, { IncludeVersion: true })),
    () => drain(c.listObjectsV2(b, '', true, 'a')), () => drain(c.extensions.listObjectsV2WithMetadata(b, '', true)))
  await call('upload', 'removeIncompleteUpload', () => drain(c.listIncompleteUploads(b, 'b', true)), () => c.removeIncompleteUpload(b, 'b'))
  await call('object', 'copyObject with conditions', () => {
    const conditions = new Minio.CopyConditions()
    conditions.setMatchETagExcept('other')
    conditions.setModified(new Date('2015-01-01'))
    return c.copyObject(b, 'b', `/${b}/a`, conditions)
  })
  const source = (more) => new Minio.CopySourceOptions({ Bucket: b, Object: 'a', ...more })
  const target = (more) => new Minio.CopyDestinationOptions({ Bucket: b, Object: 'b', ...more })
  for (const more of [{ UserMetadata: tags, UserTags: tags, MetadataDirective: 'REPLACE' }, { LegalHold: 'on' }, { Mode: 'GOVERNANCE', RetainUntilDate: future }]) {
    await call('lockable', `copyObject ${Object.keys(more)}`, () => c.copyObject(source({ VersionID: versionId }), target(more)))
  }
  await call('large', 'composeObject', () => c.composeObject(target(), [source({ Object: 'large' }), source()], { maxConcurrency: 1 }))
  await call('retained', 'removeObject', () => c.removeObject(b, 'a', { versionId, governanceBypass: true }))
  await call('tree', 'removeObject forceDelete', () => c.removeObject(b, 'dir/', { forceDelete: true }))
  await call('tree', 'removeObjects', () => c.removeObjects(b, ['a', 'missing']))
  await call('tree', 'removeObjects of a listing', () => c.removeObjects(b, [{ name: 'a' }, { name: 'dirt' }]))
  await call('versions', 'removeObjects with versions', () => c.removeObjects(b, [{ name: 'a', versionId }]))
  await call('object', 'presigned URLs', () => c.presignedGetObject(b, 'a', 60, { 'response-content-type': 'a/b' }).then(fetch),
    () => c.presignedUrl('GET', b, '', 60, { prefix: 'a', 'max-keys': 9 }).then(fetch),
    async () => fetch(await c.presignedPutObject(b, 'b', 60), { method: 'PUT', body: 'data' }))
  await call('empty', 'presignedPostPolicy', async () => {
    const policy = c.newPostPolicy()
    policy.setBucket(b)
    policy.setKeyStartsWith('a')
    policy.setExpires(new Date(future))
    policy.setContentType('a/b')
    policy.setContentLengthRange(1, 9)
    policy.setUserMetaData?.(tags)
    const { postURL, formData } = await c.presignedPostPolicy(policy)
    const body = new FormData()
    Object.entries({ ...formData, file: new Blob(['data']) }).forEach(([name, value]) => body.append(name, value))
    await fetch(postURL, { method: 'POST', body })
  })
  await call('object', 'selectObjectContent', () => c.selectObjectContent(b, 'a', {
    expression: 'select * from s3object', inputSerialization: { CSV: { FileHeaderInfo: 'NONE' } }, outputSerialization: { CSV: { FieldDelimiter: ',' } },
  }))
  await call('empty', 'listenBucketNotification', () => new Promise((resolve) => c.listenBucketNotification(b, 'dir/', '.txt', ['s3:ObjectCreated:*']).on('error', resolve)))
}

main().then(() => process.exit())
