import io.minio.*;
import io.minio.messages.*;
import java.io.*;
import java.lang.reflect.*;
import java.net.URI;
import java.time.ZonedDateTime;
import java.util.*;
import okhttp3.*;

/**
 * Makes the calls of minio-java 8 and 9. It uses reflection, because release 9 has renamed many classes. A release
 * reports and skips the calls that it lacks.
 */
public class Calls {
  static final String ENDPOINT = System.getenv("ENDPOINT");
  static final ZonedDateTime PAST = ZonedDateTime.parse("2015-01-01T00:00:00Z"), FUTURE = ZonedDateTime.parse("2099-01-01T00:00:00Z");
  static final Map<String, String> PAIRS = Map.of("k", "v w");
  static final Retention RETENTION = new Retention(RetentionMode.GOVERNANCE, FUTURE);
  static final OkHttpClient WEB = new OkHttpClient();
  static MinioClient client;
  static String title, bucket, version;
  static boolean is9;

  static void connect(String region) {
    client = MinioClient.builder().endpoint("http://" + ENDPOINT).region(region)
        .credentials(System.getenv("MINIO_ROOT_USER"), System.getenv("MINIO_ROOT_PASSWORD")).build();
  }

  static String fetch(String method, Object url, RequestBody body) throws Exception {
    return WEB.newCall(new Request.Builder().url(url.toString()).method(method, body).build()).execute().body().string();
  }

  static void begin(String fixture, String name) throws Exception {
    String[] words = fetch("GET", new URI("http", ENDPOINT, "/-/" + fixture + "/" + name, null, null), null).split(" ");
    title = name;
    bucket = words[0];
    version = words[1];
  }

  /** Calls the first overload that takes the arguments. A string can stand for a constant of an enum. */
  @SuppressWarnings({"unchecked", "rawtypes"})
  static Object invoke(Executable[] overloads, String name, Object target, Object... given) throws Exception {
    for (Executable e : overloads) {
      if (!e.getName().equals(name) || e.getParameterCount() != given.length) continue;
      try {
        Object[] args = given.clone();
        for (int i = 0; i < args.length; i++) {
          Class type = e.getParameterTypes()[i];
          if (type.isEnum() && args[i] instanceof String text) args[i] = Enum.valueOf(type, text);
        }
        return e instanceof Method method ? method.invoke(target, args) : ((Constructor) e).newInstance(args);
      } catch (IllegalArgumentException otherOverload) {
        continue;
      }
    }
    throw new NoSuchMethodException(name);
  }

  static Object make(String name, Object... args) throws Exception {
    Class<?> type = Class.forName("io.minio.messages." + name);
    return invoke(type.getConstructors(), type.getName(), null, args);
  }

  /** The options are pairs of a builder's method and its argument, or an Object[] with several. */
  static Object build(String name, Object... options) throws Exception {
    Object builder = Class.forName("io.minio." + name).getMethod("builder").invoke(null);
    Method[] methods = builder.getClass().getMethods();
    if (builder instanceof BucketArgs.Builder) invoke(methods, "bucket", builder, bucket);
    if (builder instanceof ObjectArgs.Builder && !name.contains("Snowball")) invoke(methods, "object", builder, "a");
    for (int i = 0; i < options.length; i += 2) {
      Object value = options[i + 1];
      invoke(methods, (String) options[i], builder, value.getClass() == Object[].class ? (Object[]) value : new Object[] {value});
    }
    return invoke(methods, "build", builder);
  }

  static Object call(String name, Object... options) {
    try {
      Object args = build(Character.toUpperCase(name.charAt(0)) + name.substring(1) + "Args", options);
      Object result = invoke(MinioClient.class.getMethods(), name, client, args);
      if (result instanceof Iterable<?> items) {
        for (Object item : items) if (item instanceof Result<?> lazy) lazy.get();
      }
      return result;
    } catch (Exception e) {
      System.out.printf("%s: %s: %.220s%n", title, name, (e.getCause() == null ? e : e.getCause()).getMessage());
      return null;
    }
  }

  static void set(String fixture, String setting, String option, Object value) throws Exception {
    begin(fixture, "set" + setting);
    call("set" + setting, option, value);
    call("get" + setting);
    call("delete" + setting);
  }

  static Object[] stream(String text) {
    return new Object[] {new ByteArrayInputStream(text.getBytes()), (long) text.length(), 5L << 20};
  }

  public static void main(String[] args) throws Exception {
    is9 = args[0].startsWith("9");
    connect("eu-west-1");
    begin("none", "buckets");
    call("makeBucket", "objectLock", true);
    connect("us-east-1");
    call("bucketExists");
    call("listBuckets");
    call("removeBucket");
    callSettings();
    callObjects();
    if (is9) callRelease9();
    else callRelease8();
    System.exit(0);
  }

  static void callSettings() throws Exception {
    set("empty", "BucketTags", "tags", PAIRS);
    set("object", "ObjectTags", "tags", PAIRS);
    set("empty", "BucketEncryption", "config", SseConfiguration.newConfigWithSseS3Rule());
    Object days = make((is9 ? "ObjectLockConfiguration$" : "") + "RetentionDurationDays", 3);
    set("lockable", "ObjectLockConfiguration", "config", make("ObjectLockConfiguration", "GOVERNANCE", days));
    begin("empty", "setBucketPolicy");
    String policy = "{'Version':'2012-10-17','Statement':[{'Effect':'Allow','Principal':'*','Action':'s3:GetObject','Resource':'arn:aws:s3:::%s/*'}]}";
    call("setBucketPolicy", "config", policy.replace('\'', '"').formatted(bucket));
    call("getBucketPolicy");
    call("deleteBucketPolicy");
    begin("lockable", "settings that are not set");
    for (String setting : List.of("Policy", "Tags", "Lifecycle", "Replication", "Notification")) call("getBucket" + setting);
    call("getObjectRetention");
    call("isObjectLegalHoldEnabled");
    begin("retained", "retention and legal hold");
    call("setObjectRetention", "config", RETENTION, "bypassGovernanceMode", true, "versionId", version);
    for (String name : List.of("getObjectRetention", "enableObjectLegalHold", "isObjectLegalHoldEnabled", "disableObjectLegalHold")) call(name);
    begin("empty", "listenBucketNotification");
    call("listenBucketNotification", "prefix", "", "suffix", "", "events", new String[] {"s3:ObjectCreated:*"});
  }

  static void callObjects() throws Exception {
    begin("lockable", "putObject");
    call("putObject", "stream", stream("new"), "contentType", "a/b", "userMetadata", PAIRS, "tags", PAIRS, "retention", RETENTION, "legalHold", true);
    begin("empty", "putObject in parts");
    call("putObject", "stream", stream("z".repeat(5 << 20) + "data"), "userMetadata", PAIRS);
    begin("versions", "getObject and statObject");
    call("getObject", "versionId", version, "offset", 1L, "length", 2L, "notMatchETag", "other", "modifiedSince", PAST);
    call("statObject");
    begin("tree", "listObjects");
    for (String option : List.of("recursive", "fetchOwner", "includeUserMetadata", "useApiVersion1", "includeVersions")) call("listObjects", option, true, "maxKeys", 2);
    begin("versions", "copyObject");
    call("copyObject", "object", "b", "source", build(is9 ? "SourceObject" : "CopySource", "versionId", version),
        "userMetadata", PAIRS, "metadataDirective", "REPLACE", "tags", PAIRS, "taggingDirective", "REPLACE");
    begin("large", "composeObject");
    String source = is9 ? "SourceObject" : "ComposeSource";
    call("composeObject", "object", "b", "sources", new ArrayList<>(List.of(build(source, "object", "large"), build(source))));
    begin("retained", "removeObject and removeObjects");
    call("removeObject");
    call("removeObjects", "objects", List.of(make(is9 ? "DeleteRequest$Object" : "DeleteObject", "a", version)), "bypassGovernanceMode", true);
    begin("empty", "uploadSnowballObjects");
    call("uploadSnowballObjects", "objects", List.of(new SnowballObject("a", (InputStream) stream("data")[0], 4, PAST)));
    begin("object", "restoreObject");
    call("restoreObject", "request", new RestoreRequest(1, null, null, null, null, null));
    begin("empty", "presigned URLs and forms");
    RequestBody data = RequestBody.create("data".getBytes(), (MediaType) null);
    fetch("PUT", call("getPresignedObjectUrl", "method", "PUT"), data);
    fetch("GET", call("getPresignedObjectUrl", "method", "GET", "extraQueryParams", Map.of("response-content-type", "a/b")), null);
    PostPolicy policy = new PostPolicy(bucket, FUTURE);
    policy.addEqualsCondition("key", "b");
    policy.addContentLengthRangeCondition(1, 9);
    MultipartBody.Builder form = new MultipartBody.Builder().setType(MultipartBody.FORM).addFormDataPart("key", "b");
    client.getPresignedPostFormData(policy).forEach(form::addFormDataPart);
    fetch("POST", "http://" + ENDPOINT + "/" + bucket, form.addFormDataPart("file", "file", data).build());
  }

  static void setVersioning(String name, Object... fields) throws Exception {
    begin("empty", "setBucketVersioning " + name);
    call("setBucketVersioning", "config", make("VersioningConfiguration", fields));
    call("getBucketVersioning");
  }

  static void callRelease8() throws Exception {
    setVersioning("plain", "ENABLED", null);
    setVersioning("mfaDelete", "ENABLED", false);
    Object rule = make("LifecycleRule", "ENABLED", null, make("Expiration", null, 30, null), make("RuleFilter", ""), "rule", null, null, null);
    set("empty", "BucketLifecycle", "config", make("LifecycleConfiguration", List.of(rule)));
  }

  static void callRelease9() throws Exception {
    setVersioning("plain", "ENABLED", null, null, null);
    setVersioning("mfaDelete", "ENABLED", "SUSPENDED", null, null);
    setVersioning("excludedPrefixes", "ENABLED", null, List.of(make("VersioningConfiguration$Prefix", "dir/")), true);
    Object expiration = make("LifecycleConfiguration$Expiration", FUTURE, null, null, null);
    Object rule = make("LifecycleConfiguration$Rule", "ENABLED", null, expiration, make("Filter", make("Filter$And", "dir/", PAIRS, 9L, 1L)), "rule", null, null, null);
    set("empty", "BucketLifecycle", "config", make("LifecycleConfiguration", List.of(rule)));
    Object queue = make("NotificationConfiguration$QueueConfiguration", "arn:minio:sqs::hook:webhook", "1", List.of("s3:ObjectCreated:*"),
        make("NotificationConfiguration$Filter", "dir/", ".txt"));
    set("empty", "BucketNotification", "config", make("NotificationConfiguration", null, List.of(queue), null, null));
    rule = make("CORSConfiguration$CORSRule", null, List.of("GET"), List.of("*"), null, null, 60);
    set("empty", "BucketCors", "config", make("CORSConfiguration", List.of(rule)));
    Object destination = make("ReplicationConfiguration$Destination", null, null, "arn:aws:s3:::other", null, null, null, null);
    rule = make("ReplicationConfiguration$Rule", "ENABLED", destination, null, null, make("Filter", "dir/"), "rule", null, 1, null, null);
    set("empty", "BucketReplication", "config", make("ReplicationConfiguration", "role", List.of(rule)));
    begin("none", "makeBucket with tags");
    connect("eu-west-1");
    call("makeBucket", "tags", Tags.newBucketTags(PAIRS), "locationConstraint", "eu-west-1");
    connect("us-east-1");
    begin("object", "makeBucket forceCreate");
    call("makeBucket", "forceCreate", true);
    begin("object", "getObjectAcl and getObjectAttributes");
    call("getObjectAcl");
    call("getObjectAttributes", "objectAttributes", List.of("ETag", "Checksum", "ObjectParts", "StorageClass", "ObjectSize"));
    begin("object", "removeObjects with ETag and size");
    call("removeObjects", "objects", List.of(make("DeleteRequest$Object", "a", null, "8d777f385d3dfec8815d20f7496026dc", null, 4L)));
    begin("empty", "putObject with a checksum");
    call("putObject", "stream", stream("data"), "checksum", "CRC64NVME");
    begin("object", "appendObject");
    call("appendObject", "data", new Object[] {"data".getBytes(), 4});
    begin("empty", "putObjectFanOut");
    call("putObjectFanOut", "stream", Arrays.copyOf(stream("data"), 2), "entries", List.of(build("PutObjectFanOutEntry", "key", "a")));
    begin("object", "promptObject and selectObjectContent");
    call("promptObject", "prompt", "text", "lambdaArn", "arn", "promptArgs", new HashMap<>(), "headers", Map.of());
    call("selectObjectContent", "sqlExpression", "select * from s3object", "requestProgress", true,
        "inputSerialization", invoke(InputSerialization.class.getMethods(), "newCSV", null, null, false, null, null, null, null, null, null),
        "outputSerialization", invoke(OutputSerialization.class.getMethods(), "newJSON", null, '\n'));
  }
}
