/** Finds the import that a built-in type needs. */
import type protobuf from 'protobufjs'
import { builtinFiles, type ProtobufFile } from '../../formats/protobuf/protobuf-builtins.ts'

/** The files that are not named after their only top-level type. */
const filesOfTypes: readonly (readonly [RegExp, string])[] = [
  [/^google\.protobuf\.(Struct|(List|Null)?Value)$/, 'struct'],
  [/^google\.protobuf\.(Double|Float|U?Int(32|64)|Bool|String|Bytes)Value$/, 'wrappers'],
  [/^google\.protobuf\.(Field|Enum|EnumValue|Option|Syntax)$/, 'type'],
  [/^google\.protobuf\.(Method|Mixin)$/, 'api'],
  [
    /^google\.protobuf\.(\w*Descriptor\w+|\w+Options|\w+CodeInfo|FeatureSet\w*|Edition|UninterpretedOption)$/,
    'descriptor',
  ],
  [/^google\.type\.(DateTime|TimeZone)$/, 'datetime'],
  [/^google\.type\.DayOfWeek$/, 'dayofweek'],
  [/^google\.type\.LatLng$/, 'latlng'],
  [/^google\.type\.TimeOfDay$/, 'timeofday'],
  [/^confluent\.Rule$/, 'meta'],
]

/** Returns the path of the built-in file that defines the type of this full name. */
export function builtinFileOf(type: string): string | undefined {
  const [, packageName = '', path = ''] = /^([a-z.]+)\.([A-Z].*)$/.exec(type) ?? []
  const parts = path.split('.')
  if (!builtinFiles().some((file) => file.packageName === packageName && declares(file.declarations, parts)))
    return undefined
  const [name = ''] = parts
  const [, file = name.replace(/\B[A-Z]/g, '_$&').toLowerCase()] =
    filesOfTypes.find(([pattern]) => pattern.test(`${packageName}.${name}`)) ?? []
  return `${packageName.replaceAll('.', '/')}/${file}.proto`
}

function declares(
  declarations: ProtobufFile['declarations'],
  [name = '', ...rest]: readonly string[],
): boolean {
  if (!Object.hasOwn(declarations, name)) return false
  return rest.length === 0 || declares((declarations[name] as protobuf.INamespace).nested ?? {}, rest)
}
