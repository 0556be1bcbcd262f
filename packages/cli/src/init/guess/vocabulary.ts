/**
 * Column names, in lower case and without separators, each with the confidence from 0 to 100 that it has the role.
 * They come from Debezium, MassTransit, NServiceBus, Wolverine, Spring Modulith and Axon, and from common Rails,
 * Laravel, Django, Ecto and Prisma schemas.
 */
type Names = Readonly<Record<string, number>>;

/** Names of an event's id, for tables whose primary key is not the id. */
export const ID: Names = {
  id: 75,
  uuid: 60,
  eventid: 75,
  messageid: 75,
  outboxid: 60,
  eventuuid: 75,
  messageuuid: 75,
  eventidentifier: 75,
  identifier: 60,
  uid: 55,
  guid: 60,
};

/** Names of the ordering key. */
export const KEY: Names = {
  aggregateid: 95,
  aggregateuuid: 95,
  aggregateidentifier: 95,
  aggregaterootid: 95,
  aggregatekey: 95,
  eventaggregateid: 95,
  recordkey: 90,
  key: 90,
  partitionkey: 95,
  messagekey: 90,
  eventkey: 90,
  orderingkey: 95,
  messagegroupid: 90,
  streamid: 90,
  persistenceid: 90,
  originatorid: 90,
  streamkey: 90,
  entityid: 90,
  entityuuid: 90,
  entitykey: 90,
  subjectid: 80,
  resourceid: 80,
  recordid: 75,
  objectid: 75,
  modelid: 75,
  groupid: 75,
  groupkey: 75,
  shardkey: 75,
  aggregate: 60,
  streamuuid: 90,
  stream: 60,
  streamname: 75,
  correlationid: 45,
  conversationid: 40,
  sagaid: 60,
  splitkey: 65,
  segment: 55,
  partitionid: 55,
  subject: 45,
  topic: 10,
};

/** Names of a column that gives the kind of object that the key identifies. */
export const KEY_TYPE: readonly string[] = [
  'aggregatetype',
  'aggregateroottype',
  'entitytype',
  'streamtype',
  'subjecttype',
  'resourcetype',
  'recordtype',
  'objecttype',
  'modeltype',
  'aggregatename',
  'entityname',
  'topic',
  'category',
];

/** Names of the tenant column, in tables that several customers share. */
export const TENANT: readonly string[] = [
  'tenant',
  'tenantid',
  'tenantuuid',
  'tenantkey',
  'organizationid',
  'organisationid',
  'orgid',
  'companyid',
  'workspaceid',
];

/** Names that look like ids, but do not identify a business object whose events need an order. */
export const NO_KEY: readonly string[] = [
  'createdby',
  'causationid',
  'requestid',
  'traceid',
  'spanid',
  'ownerid',
  'lockid',
  'jobid',
  'batchid',
  'inboxmessageid',
  'inboxconsumerid',
  'outboxid',
  'messageid',
  'eventid',
  'initiatorid',
  'listenerid',
  'consumerid',
  'workerid',
  'transactionid',
  'externalid',
  'contenttypeid',
  'sourceid',
  'nodeid',
  'handlerid',
  'instanceid',
  'workflowid',
  'sessionid',
  'uuid',
  'uid',
  'guid',
  'valid',
  'paid',
  'grid',
  'bid',
  'sequencenumber',
  'versionnumber',
  'rownumber',
  'phonenumber',
  'linenumber',
  'idempotencykey',
];

/** Ids of an event's actor or transport, which are rarely its subject. */
export const RARELY_KEY =
  /^(user|actor|author|sender|recipient|operator|creator|createdby|client)|(message|event|type|status|state|schema|topic|destination|producer|publisher|service|app|application|lease|claim|lock|tx|parent|worker|process|server|host|shard|queue|channel|endpoint|subscriber|subscription|command|operation|run|relay|dispatcher)(id|uuid|guid|identifier)$/;

/** Ids of one request or message. They are a key only where the sample shows that events share them. */
export const FLOW_ID =
  /^x?(correlation|conversation|causation|request|trace|span|command|operation|message|event|transaction|tx|job|run)(id|uuid|guid|identifier|key|ref|reference)?$/;

/** Last words of counters, amounts and states. Their values repeat among unrelated events, and differ among related ones. */
export const MEASURE =
  /^(version|revision|rev|seq|sequence|playhead|position|offset|index|count|attempts?|retries|tries|priority|status|state|amount|total|price|quantity|qty|size|at|time|timestamp)$/;

/** Compound names that `TYPE` and `PAYLOAD` do not list, such as `EventTypeName` and `serialized_body`. */
export const COMPOUND_TYPE = /(event|message|msg|notification)(type|class|name|kind)(name)?$/;
export const COMPOUND_PAYLOAD =
  /(?<!old|before|previous|meta|meta\w+|header\w*|error|trace\w*)(payload|body|content|data|json)$/;

/** Identifies one event, and so cannot group related ones. */
export const DEDUPLICATION = /dedup|idempot|unique/;

/** Values of a column that names a format or a category, and not the type of an event. */
export const NO_TYPE_VALUE = /^(MT_[A-Z]+|json|avro|protobuf|xml|(application|text)\/.*)$/i;

/** The name of a wrapper that every event shares. */
export const GENERIC_TYPE =
  /^(base|cloud|default|domain|generic|integration|outbox|outgoing)?(event|message|command|notification|envelope|record)+$|^default$/;

/** The last word of an event's name. */
export const EVENT_WORD =
  /^(\p{L}{2,}ed|paid|sent|sold|made|done|won|lost|left|held|set|reset|taken|withdrawn|event|create|insert|update|delete)$/u;

export const TYPE: Names = {
  eventtype: 95,
  messagetype: 95,
  type: 85,
  eventname: 90,
  messagename: 90,
  eventclass: 85,
  kind: 80,
  payloadtype: 86,
  recordtype: 72,
  typename: 85,
  detailtype: 90,
  worker: 75,
  jobclass: 80,
  taskname: 75,
  displayname: 60,
  channel: 45,
  eventkind: 85,
  action: 60,
  operation: 55,
  op: 55,
  class: 60,
  classname: 65,
  name: 55,
  event: 65,
  topic: 70,
  routingkey: 60,
  destination: 55,
  subject: 55,
  alias: 50,
  schema: 40,
};

export const PAYLOAD: Names = {
  payload: 95,
  eventpayload: 95,
  messagepayload: 95,
  data: 85,
  eventdata: 90,
  messagedata: 90,
  body: 90,
  messagebody: 95,
  eventbody: 95,
  message: 80,
  content: 80,
  serializedevent: 90,
  value: 80,
  json: 75,
  payloadjson: 95,
  jsonpayload: 95,
  datajson: 90,
  event: 75,
  eventproperties: 90,
  serializedmessage: 90,
  serializeddata: 90,
  envelope: 80,
  invocation: 75,
  operations: 60,
  attributes: 55,
  arguments: 60,
  args: 60,
  document: 60,
  blob: 65,
};

export const HEADERS: Names = {
  headers: 95,
  messageheaders: 95,
  eventheaders: 95,
  header: 85,
  metadata: 85,
  eventmetadata: 85,
  meta: 80,
  messagemetadata: 85,
  headerbag: 90,
  context: 50,
  properties: 60,
  props: 60,
};

/** Columns that a polling relay uses to track its work. Strandline reads the log and needs none of them. */
export const QUEUE: ReadonlySet<string> = new Set([
  'processed',
  'processedat',
  'processedon',
  'processedtime',
  'processeddate',
  'isprocessed',
  'published',
  'publishedat',
  'publishedon',
  'ispublished',
  'sent',
  'sentat',
  'senttime',
  'issent',
  'dispatched',
  'dispatchedat',
  'delivered',
  'deliveredat',
  'handled',
  'handledat',
  'relayedat',
  'completed',
  'completedat',
  'completiondate',
  'completionattempts',
  'lastresubmissiondate',
  'status',
  'state',
  'locked',
  'lockedat',
  'lockedby',
  'lockeduntil',
  'lockid',
  'lockexpiresat',
  'lock',
  'leaseduntil',
  'claimedat',
  'claimedby',
  'reservedat',
  'availableat',
  'scheduledat',
  'attempts',
  'attempt',
  'attemptcount',
  'retries',
  'retry',
  'retrycount',
  'maxattempts',
  'tries',
  'nextattemptat',
  'nextretryat',
  'lastattemptat',
  'failedat',
  'error',
  'lasterror',
  'errormessage',
  'failurereason',
  'expiresat',
  'deliverby',
  'expirationtime',
  'ownerid',
  'doneat',
  'done',
]);
