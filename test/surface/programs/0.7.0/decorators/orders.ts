export const registered: Function[] = [];
const OnPaid = (_: object, __: string, { value }: PropertyDescriptor) => void registered.push(value);

export class Orders {
  unset?: string;
  verb = 'paid';

  @OnPaid
  paid(key: string, cents: number) {
    console.log(`${key} ${this.verb} ${cents}, fields: ${Object.keys(this)}`);
  }
}
